// Each function declares a command or a family of commands of tapline-agent. A command prints its
// own result and errors, and sets `exit_code`. Both references must outlive the parsing.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_setup_command(Command& app, int& exit_code);
void add_run_verb(Command& app, int& exit_code);
void add_endpoint_command(Command& app, int& exit_code);
void add_status_verb(Command& app, int& exit_code);
void add_doctor_verb(Command& app, int& exit_code);
void add_report_verb(Command& app, int& exit_code);
void add_history_verb(Command& app, int& exit_code);
void add_bundle_verb(Command& app, int& exit_code);
void add_record_verb(Command& app, int& exit_code);
void add_journal_verbs(Command& app, int& exit_code);

void add_doctor_bench(Command& doctor, int& exit_code);

// The subcommands of `journal`.
void add_journal_connect(Command& journal_verbs, int& exit_code);
void add_journal_diff(Command& journal_verbs, int& exit_code);
void add_journal_export(Command& journal_verbs, int& exit_code);
void add_journal_look(Command& journal_verbs, int& exit_code);
void add_journal_salvage(Command& journal_verbs, int& exit_code);
void add_journal_stats(Command& journal_verbs, int& exit_code);
void add_journal_tail(Command& journal_verbs, int& exit_code);
void add_journal_verify(Command& journal_commands, int& exit_code);

}  // namespace tapline::cli
