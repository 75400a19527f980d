#include "central/cli/support/confirm.hpp"

#include <iostream>
#include <string>

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

bool runs_at_terminal() {
    return ::isatty(STDIN_FILENO) != 0 && ::isatty(STDOUT_FILENO) != 0;
}

std::optional<bool> ask_yes_or_no(std::string_view prompt) {
    std::cout << prompt << ' ' << std::flush;
    std::string answer;
    std::getline(std::cin, answer);
    answer = lower_case(trimmed(answer));
    if (answer == "y" || answer == "yes" || answer == "n" || answer == "no") {
        return answer.front() == 'y';
    }
    return std::nullopt;
}

void Confirmation::add_to(Command& command, Option* reason) {
    command.add_flag("--dry-run", dry_run, "only show the effect")
        ->check([reason](const std::string& value) {
            if (reason != nullptr && value == "true") {
                reason->required(false);
            }
            return "";
        });
    command.add_flag("-y,--yes", yes, "don't ask at the terminal");
}

bool Confirmation::asks(const Context& context) const {
    return !yes && !dry_run && !context.json && runs_at_terminal();
}

void Confirmation::require(const Context& context, const std::function<std::string()>& effect)
    const {
    if (asks(context) && ask_yes_or_no(effect() + "Go ahead? [y/N]") != true) {
        throw Error(
            ErrorKind::refused,
            "not_confirmed",
            "it was not confirmed, so nothing was done",
            "repeat the command and answer y, or add --yes"
        );
    }
}

bool Confirmation::allows(const Context& context, const std::function<std::string()>& effect)
    const {
    require(context, effect);
    if (dry_run) {
        const std::string text = effect();
        print(context, {{"dry_run", true}, {"effect", text}}, text + "Nothing was changed.\n");
    }
    return !dry_run;
}

}  // namespace tapline::cli
