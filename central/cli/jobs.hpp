// How the help presents the commands: by the job that a person has, with the usual command first.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// It has what the guides need on the first day, and fits one screen.
inline constexpr const char* first_help =
    R"(Settles the pours of all taps in PostgreSQL, and migrates its schema.
Usage: tapline-central COMMAND [OPTIONS]

  setup        start a bar, with its web page and nightly backups
  status       show what is wrong, and what to do about it
  doctor       check the server, and suggest fixes
  devices      list, add and manage the Pis
  bars         set each bar's time zone and opening hours
  people       manage the accounts of the web page, and read its audit log
  settings     show and change central.toml
  kegs         show and change what is on each tap
  pours        find, export, refund and correct pours
  quarantine   resolve the pours that wait for a decision
  takings      show each bar's takings
  backup       take, verify and restore backups

  init         create a directory for your revisions of the schema
  revision     write a new revision
  upgrade      apply revisions to a development database
  deploy       take production and the Pis to your revisions, or undo that

`help --all` lists every command by its job. See also `help COMMAND`.
)";

/// Whether this command runs without the gate of central/db/access/current_schema.hpp.
[[nodiscard]] bool works_on_any_schema(const Command& command);

/// Gives the declared commands their headings, order, marks and synonyms. A top-level command that
/// no job names stays under "Subcommands", which tests/e2e/commands/manual.py reports.
void arrange_by_job(Command& program);

}  // namespace tapline::cli
