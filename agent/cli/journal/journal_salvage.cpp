#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

struct SalvageArguments {
    std::string file;
    std::string journal_id;
    bool dry_run = false;
    bool drop_unreadable = false;
    bool json = false;
    bool writer_stopped = false;
};

void print_salvage(const salvage::SalvageReport& report, const std::string& file) {
    if (!report.damaged) {
        print_safely("{} is sound; nothing was done.\n", file);
        return;
    }
    if (report.brought_back > 0) {
        print_safely(
            "{}: recovered {} that followed a broken frame of its -wal\n",
            file,
            counted(report.brought_back, "pour")
        );
    }
    if (report.pages == 0) {
        print_safely("The damaged files are kept in {}\n", report.kept->string());
        return;
    }
    print_safely(
        "{}: damaged; {} of its {} pages are lost\n", file, report.lost_pages, report.pages
    );
    for (const auto& finding : report.findings) {
        print_safely("  {}\n", printable(finding));
    }
    print_safely(
        "{:>9} pours are intact, {} of them verified by their hashes\n"
        "{:>9} of them will be sent; central already has the pours up to seq {}\n"
        "{:>9} are in doubt: central's operator reviews them\n",
        report.whole,
        report.proven,
        report.to_send,
        report.settled_through,
        report.doubtful
    );
    for (const auto& [kind, count] : report.doubts) {
        print_safely("          {:>9} {}\n", count, kind);
    }
    if (report.noted > 0) {
        print_safely(
            "{:>9} more were found by earlier salvages and are in quarantine already\n",
            report.noted
        );
    }
    print_safely(
        "{:>9} sequence numbers after {} are missing\n", report.missing, report.settled_through
    );
    if (report.new_identity) {
        print_safely(
            "  The journal's id is lost. The file becomes a new journal unless you give the id "
            "(--journal-id; `tapline-central devices` shows it).\n"
        );
    }
    for (const auto& extra : report.left_behind) {
        print_safely("  not copied, or copied only in part: {}\n", printable(extra));
    }
    if (report.changed) {
        print_safely(
            "The journal was rebuilt. The damaged file is kept in {}\n", report.kept->string()
        );
    } else {
        print_safely("Nothing was changed (--dry-run).\n");
    }
}

int run_salvage(const SalvageArguments& arguments) {
    salvage::SalvageOptions options;
    options.dry_run = arguments.dry_run;
    options.drop_unreadable = arguments.drop_unreadable;
    options.journal_id = arguments.journal_id;
    options.progress = progress_printer(arguments.json);
    if (arguments.writer_stopped) {
        options.deadline.reset();
    }
    const auto report = salvage::salvage(arguments.file, options);
    if (arguments.json) {
        print_json(report);
    } else {
        print_salvage(report, arguments.file);
    }
    return report.damaged && !report.changed ? exit_code(ErrorKind::data) : 0;
}

}  // namespace

void add_journal_salvage(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<SalvageArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "salvage", "Rebuild a damaged journal in place and keep the damaged copy"
    );
    add_journal_file(*verb, arguments->file);
    verb->add_flag("--dry-run", arguments->dry_run, "Only report what can be recovered");
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->add_flag(
        "--writer-stopped",
        arguments->writer_stopped,
        "The tap's program is stopped, so no time limit applies"
    );
    verb->add_flag(
        "--drop-unreadable",
        arguments->drop_unreadable,
        "Also rebuild a journal without the objects that the agent's SQLite can't read"
    );
    verb->add_option(
        "--journal-id", arguments->journal_id, "The journal's id, if the file has lost it"
    );
    verb->footer(
        {.examples =
             {"tapline-agent journal salvage --dry-run /var/lib/tap/local_journal.db",
              "tapline-agent journal salvage /var/lib/tap/local_journal.db"},
         .notes = "Stop the agent first; the tap can keep pouring. Intact pours are sent. Doubtful "
                  "rows go to central's quarantine, with a report on the salvage. The damaged file "
                  "is kept next to the journal, in a directory with its -wal.\nExit code 0: intact "
                  "or salvaged; 5: damaged (--dry-run)."}
    );
    verb->callback(verb_callback(arguments, exit_code, run_salvage));
}

}  // namespace tapline::cli
