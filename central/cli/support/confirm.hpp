// Asks a person at a terminal to confirm an action after its preview.
#pragma once

#include <optional>
#include <string_view>

#include "central/cli/support/context.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

/// The flags of a command whose effect is final. A script is never asked.
struct Confirmation {
    bool yes = false;
    bool dry_run = false;

    /// A dry run does without the required option `reason`.
    void add_to(Command& command, Option* reason = nullptr);
    [[nodiscard]] bool asks(const Context& context) const;
    /// If asks(), prints the effect, and throws Error{refused, "not_confirmed"} unless the answer
    /// is yes.
    void require(const Context& context, const std::function<std::string()>& effect) const;
    /// The same, but a dry run prints the effect and returns false.
    [[nodiscard]] bool allows(const Context& context, const std::function<std::string()>& effect)
        const;
};

}  // namespace tapline::cli
