// import: pours of a device without a network, from a file that somebody carried here.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/offline/import.hpp"
#include "central/service/start_checks.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

struct ImportFlags : Confirmation {
    std::string file;
    std::string controller;
};

Json import_json(const offline::ImportResult& result, bool dry_run) {
    const auto& header = result.file.header;
    return {
        {"journal_id", header.journal_id},
        {"epoch", header.epoch},
        {"controller", result.controller},
        {"new_journal", result.new_journal},
        {"first_seq", header.first_seq},
        {"last_seq", result.file.end.last_seq},
        {"sha256", to_hex(result.file.end.sha256)},
        {"cursor_before", result.cursor},
        {"acked_through", result.acked_through},
        {"already_there", result.known_rows},
        {dry_run ? "would_settle" : "taken", result.fresh_rows},
        {"values_completed", result.completed_rows},
        {"quarantined", result.quarantined},
        {"dry_run", dry_run}};
}

void print_import(const offline::ImportResult& result, bool dry_run) {
    const auto& header = result.file.header;
    std::cout << fmt::format(
        "journal {} of {}, epoch {}: pours {} to {}, sha256 {}\n",
        header.journal_id,
        result.controller,
        header.epoch,
        header.first_seq,
        result.file.end.last_seq,
        to_hex(result.file.end.sha256)
    );
    std::cout << fmt::format(
        "{} {}; {} here already\n",
        dry_run ? "would take" : "took",
        counted(result.fresh_rows, "pour"),
        counted(result.known_rows, "was", "were")
    );
    if (result.completed_rows > 0) {
        std::cout << fmt::format(
            "{} the missing added values of {}\n",
            dry_run ? "would store" : "stored",
            counted(result.completed_rows, "pour")
        );
    }
    for (const auto& [code, rows] : result.quarantined) {
        std::cout << fmt::format("  {} in quarantine: {}\n", rows, code);
    }
    if (!result.quarantined.empty()) {
        std::cout
            << "Review the pours in quarantine: `tapline-central quarantine list`, then `show`,\n"
               "`retry`, `resolve` or `write-off`.\n";
    }
    if (dry_run) {
        std::cout << "Nothing was changed.\n";
    }
}

void run_import(const Context& context, const ImportFlags& flags) {
    const Settings settings = context.settings();
    set_log_level(settings.log_level);
    offline::ImportOptions options;
    options.database_url = context.database().url;
    options.controller = flags.controller;
    options.who = operator_name();
    options.price_from_journal = settings.price_from_journal;
    options.guess_uncertain = settings.guess_uncertain;
    options.dry_run = flags.dry_run;
    options.on_revoked = [&](const std::string& name) {
        std::cerr << fmt::format(
            "warning: {} is revoked, so make sure that you trust this file\n", printable(name)
        );
        flags.require(context, [] { return "Its pours would be charged to guests.\n"; });
    };
    check_before_serving(options.database_url);
    const auto result = offline::import_pours(flags.file, options);
    context.audit_result = fmt::format("pours: {}", result.fresh_rows);
    if (context.json) {
        std::cout << json_text(import_json(result, flags.dry_run)) << '\n';
    } else {
        print_import(result, flags.dry_run);
    }
}

}  // namespace

void add_import_pours_verb(Command& app, Context& context) {
    const auto flags = std::make_shared<ImportFlags>();
    Command* verb = add_verb(
        app, context, "import", "settle pours from a file written by `tapline-agent journal export`"
    );
    verb->add_option("file", flags->file, "the export file, compressed or not")->required();
    verb->add_option(
            "--device",
            flags->controller,
            "the journal's controller, if central doesn't know the journal"
    )
        ->type_name("NAME");
    flags->add_to(*verb);
    verb->footer(
        {.examples =
             {"tapline-central import tap-3.jsonl.gz --dry-run",
              "tapline-central import tap-3.jsonl.gz"},
         .notes = "Like `serve`, this follows the journal's cursor: each pour counts once, however "
                  "it arrived, and the device continues after the imported pours. If the import is "
                  "interrupted, run it again.\nExit codes: 0 done, 2 usage, 3 refused (a hold, an "
                  "unknown journal), 4 the database is unreachable, 5 the file is damaged, has a "
                  "gap, or is from another copy of the journal."}
    );
    verb->callback([&context, flags] { run_import(context, *flags); });
}

}  // namespace tapline::cli
