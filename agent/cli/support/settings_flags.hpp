// Flags that locate the journal, central and the identity, for commands that use the same settings
// as `run`.
#pragma once

#include <string>

#include "agent/service/settings.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

/// Returns the journal of a connected file, and any other file as it is.
[[nodiscard]] std::string journal_named(const std::string& file, const service::Flags& flags);

/// The verb's positional journal; an empty name is a mistake of a script, not a file.
Option* add_journal_file(
    Command& verb, std::string& file, const std::string& about = "The journal"
);

/// As add_journal_file(), for a command that only reads. It passes the file to journal_to_read().
void add_optional_journal(Command& verb, std::string& file);

/// An empty `file` stands for the only journal of the settings. Throws Error{usage, "usage"}.
[[nodiscard]] std::string journal_to_read(const std::string& file);

/// --config. `flags` outlives the verb.
void add_config_flag(Command& verb, service::Flags& flags);

/// --journal, --config, --central, --name, --state-dir. `flags` outlives the verb.
void add_settings_flags(Command& verb, service::Flags& flags);

/// --writer-stopped and --in-steps, which exclude each other.
void add_pace_flags(Command& verb, bool& writer_stopped, bool& in_steps);

/// What can be read of them; the rest is told on stderr.
[[nodiscard]] service::Settings settings_with_warnings(const service::Flags& flags);

}  // namespace tapline::cli
