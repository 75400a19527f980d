// `tapline-agent journal …`: offline work on one journal file.
#include "agent/cli/journal/journal_adopt.hpp"
#include "agent/cli/journal/journal_handover.hpp"
#include "agent/cli/journal/journal_migrate.hpp"
#include "agent/cli/support/commands.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void add_journal_verbs(Command& app, int& exit_code) {
    auto* verbs = app.add_subcommand(
        "journal",
        "Inspect, adopt, upgrade or downgrade a journal file; only handover needs central"
    );
    verbs->require_subcommand();
    add_journal_adopt(*verbs, exit_code);
    add_journal_connect(*verbs, exit_code);
    add_journal_migrate(*verbs, exit_code);
    add_journal_verify(*verbs, exit_code);
    add_journal_look(*verbs, exit_code);
    add_journal_diff(*verbs, exit_code);
    add_journal_tail(*verbs, exit_code);
    add_journal_stats(*verbs, exit_code);
    add_journal_export(*verbs, exit_code);
    add_journal_salvage(*verbs, exit_code);
    add_journal_handover(*verbs, exit_code);
}

}  // namespace tapline::cli
