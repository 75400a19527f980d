#include "common/known_verb.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline {

void check_verbs(const CLI::App& app, int argc, char** argv) {
    const CLI::App* family = &app;
    for (int at = 1; at < argc && argv[at][0] != '-'; ++at) {
        const auto verbs = family->get_subcommands([](const CLI::App*) { return true; });
        const auto known = std::find_if(verbs.begin(), verbs.end(), [&](const CLI::App* verb) {
            return verb->check_name(argv[at]);
        });
        if (known != verbs.end()) {
            family = *known;
            continue;
        }
        if (family->get_require_subcommand_min() == 0) {
            return;  // it is an argument
        }
        std::vector<std::string> names;
        for (const CLI::App* verb : verbs) {
            names.push_back(verb->get_name());
        }
        throw Error(
            ErrorKind::usage,
            "usage",
            fmt::format("there is no verb '{}'", printable(argv[at], 40)),
            "one of: " + joined(names)
        );
    }
}

}  // namespace tapline
