#include "central/cli/support/confirm.hpp"

#include <string>

#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "common/error.hpp"

namespace tapline::cli {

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
