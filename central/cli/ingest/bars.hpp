// The commands `bars` and `devices bar`, and what other commands need for bars and their days.
#pragma once

#include <optional>
#include <string>

#include "central/cli/support/context.hpp"
#include "central/db/pg/session.hpp"

namespace tapline::cli {

void add_bars_commands(Command& app, Context& context);
void add_assign_bar_command(Command& controllers, Context& context);

/// Adds --bar to a command that enrols devices.
void add_bar_option(Command& command, std::string& name);

/// Returns a note if no bar has this name. Call it before the work that creates the bar, and print
/// it afterwards. With `asks`, a name that resembles another bar's must be confirmed.
[[nodiscard]] std::string confirm_new_bar(bool asks, pg::Session& session, const std::string& name);

/// Adds --bar to a report.
void add_bar_filter(Command& command, std::optional<std::string>& name);

/// Connects in this time zone, or in the page's if it is empty. Throws Error{usage, "bad_zone"}.
[[nodiscard]] pg::Session connect_in_zone(const Context& context, const std::string& option);

}  // namespace tapline::cli
