#include "central/cli/audit_policy.hpp"

#include <algorithm>

#include <catch2/catch.hpp>

#include "central/cli/support/context.hpp"
#include "central/web/text/i18n.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

void collect_runnable(const Command& parent, std::map<std::string, const Command*>& found) {
    for (const Command& command : parent.subcommands()) {
        if (!command.info().needs_subcommand) {
            const std::string& path = command.info().path;
            found.emplace(path.substr(path.find(' ') + 1), &command);
        }
        collect_runnable(command, found);
    }
}

bool has_option(const Command& command, const std::string& name) {
    return std::ranges::any_of(command.options(), [&name](const Option& option) {
        return std::ranges::contains(option.info().names, name);
    });
}

}  // namespace

TEST_CASE("Each command either writes to the audit log, or is exempt for a reason") {
    Context context;
    CommandLine line(program_name, "");
    add_commands(line.program(), context, "");
    std::map<std::string, const Command*> commands;
    collect_runnable(line.program(), commands);
    for (const auto& [path, recorded, only_with] : audited_commands()) {
        INFO(path);
        const auto command = commands.extract(std::string(path));
        REQUIRE(command);
        for (const std::string& name :
             split_at(std::string(recorded) + " " + std::string(only_with), ' ')) {
            CHECK((name.empty() || has_option(*command.mapped(), name)));
        }
        CHECK(page::translations_for("en").has("action." + std::string(path)));
    }
    for (const auto& [reason, paths] : exempt_commands()) {
        for (const std::string& path : split_at(paths, ',')) {
            INFO(path);
            CHECK(commands.erase(std::string(trimmed(path))) == 1);
        }
    }
    for (const auto& [path, command] : commands) {
        FAIL_CHECK(path << " is in neither list of audit_policy.cpp");
    }
}

}  // namespace tapline::cli
