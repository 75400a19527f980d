// The commands `period`, `archive` and `erase`.
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "central/cli/ingest/takings.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/pours/unsent.hpp"
#include "central/ingest/retention/archive.hpp"
#include "central/ingest/retention/erase.hpp"
#include "central/ingest/retention/period.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::retention {

TAPLINE_TO_JSON(
    Period, id, ends_at, closed_at, who, reason, archived_at, receipts, volume_ml, amount_cents
)
TAPLINE_TO_JSON(Closing, period, changed)
TAPLINE_TO_JSON(ArchiveResult, period, ends_at, file, rows, kept_receipts)

}  // namespace tapline::retention

namespace tapline::cli {

namespace {

struct EraseOptions : Confirmation {
    retention::EraseRequest request;
};

struct PeriodOptions : Confirmation {
    std::string before;
    std::string reason;
    std::string output;
    retention::ArchiveRequest archive;
};

std::string period_totals_text(const retention::Period& period) {
    return fmt::format(
        "period {} ends at {}: {}, {}{}\n",
        period.id,
        period.ends_at,
        counted(period.receipts, "receipt"),
        bulk_text(period.volume_ml),
        period.amount_cents == 0 ? "" : ", " + amount_text(period.amount_cents)
    );
}

std::string closed_period_text(const retention::Period& period) {
    return fmt::format(
        "{}  closed by {} at {}: {}\n{}",
        period_totals_text(period),
        printable(period.who),
        period.closed_at,
        printable(period.reason),
        period.archived_at ? fmt::format("  archived at {}\n", *period.archived_at) : ""
    );
}

std::string rows_by_table_text(const retention::RowsByTable& rows) {
    std::string text = rows.empty() ? "  no rows were left\n" : "";
    for (const auto& [table, count] : rows) {
        text += fmt::format("  {:>9}  {}\n", count, table);
    }
    return text;
}

void warn_of_unsent_pours(pg::Session& session, const retention::Period& period) {
    std::string text;
    for (const auto& unsent : pours::find_unsent_pours(session, pours::BarDays(session))) {
        // Both begin with the date, so they compare as text.
        text += unsent.first_day <= period.ends_at ? unsent_pours_text(unsent) : "";
    }
    if (!text.empty()) {
        std::cerr << text << "Pours that arrive after the close will wait in quarantine.\n";
    }
}

retention::Closing close_as_asked(
    const Context& context, pg::Session& session, const PeriodOptions& options
) {
    const std::int64_t ends_us = pours::parse_time_us(session, options.before);
    const reconcile::Justification justification{revision::who(), options.reason};
    if (options.asks(context)) {
        justification.validate();
        const auto preview = retention::close_period(session, ends_us, justification, true);
        if (preview.changed) {
            warn_of_unsent_pours(session, preview.period);
            options.require(context, [&] {
                return period_totals_text(preview.period) +
                       "Its pours can never be corrected again.\n";
            });
        }
    }
    auto closing = retention::close_period(session, ends_us, justification, options.dry_run);
    if (closing.changed && !options.asks(context)) {
        warn_of_unsent_pours(session, closing.period);
    }
    return closing;
}

void run_period_close(const Context& context, const PeriodOptions& options) {
    pg::Session session(context.connect_options());
    const retention::Closing closing = close_as_asked(context, session, options);
    if (options.dry_run) {
        print(
            context,
            {{"period", closing.period}, {"changed", false}, {"would_change", closing.changed}},
            period_totals_text(closing.period) + (closing.changed
                                                      ? "It can be closed. Nothing was changed.\n"
                                                      : "It is closed already.\n")
        );
        return;
    }
    print(
        context,
        closing,
        closed_period_text(closing.period) +
            "The bar may now delete the period's rows from its own tables "
            "(docs/reference/retention.md).\n"
            "`tapline-central archive` moves its receipts and histories to a file.\n"
    );
}

void run_period_list(const Context& context) {
    pg::Session session(context.connect_options());
    const auto periods = retention::list_periods(session);
    std::string text = periods.empty() ? "No period is closed.\n" : "";
    for (const retention::Period& period : periods) {
        text += closed_period_text(period);
    }
    print(context, {{"periods", periods}}, text);
}

void run_archive(const Context& context, const PeriodOptions& options) {
    if (options.before.empty() && (!options.reason.empty() || options.dry_run)) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "--reason and --dry-run require --before",
            "see `tapline-central archive --help`"
        );
    }
    if (options.dry_run) {
        run_period_close(context, options);
        return;
    }
    pg::Session session(context.connect_options());
    if (!options.before.empty()) {
        const retention::Closing closing = close_as_asked(context, session, options);
        // The period stays closed even if archiving fails, so this is printed at once.
        (context.json ? std::cerr : std::cout) << closed_period_text(closing.period) << std::flush;
    }
    retention::ArchiveRequest request = options.archive;
    request.file = options.output;
    request.directory = std::filesystem::path(context.settings().backup.directory) / "archives";
    request.who = revision::who();
    request.zone = context.settings().page.zone;
    const auto result = retention::archive_closed_periods(session, request);
    std::string text = fmt::format(
        "archived up to {} in {}:\n{}", result.ends_at, result.file, rows_by_table_text(result.rows)
    );
    if (result.kept_receipts > 0) {
        text += fmt::format(
            "kept for a later run: {} with an unseen flag, or with a correction or date after the "
            "period\n",
            counted(result.kept_receipts, "receipt")
        );
    }
    print(
        context,
        result,
        text + "Copy the file to a safe place; later backups don't contain its rows.\n"
    );
}

/// Erasing is final, so only a whole name stands for a guest. Other text is passed on as a key.
std::string key_to_erase(pg::Session& session, const std::string& text) {
    if (trimmed(text, " ,").find_first_of(" ,") == std::string_view::npos) {
        return text;
    }
    const auto guests = pours::find_one_guest(session, *bar::choose_rules(session).rules, text);
    const bool is_whole = !guests.empty() && pours::is_whole_name(text, guests.begin()->second);
    return is_whole ? guests.begin()->first : text;
}

void run_erase(const Context& context, const EraseOptions& options) {
    retention::EraseRequest request = options.request;
    pg::Session session(context.connect_options());
    request.justification.who = revision::who();
    request.guest_id = key_to_erase(session, request.guest_id);
    const auto describe = [&request](const auto& result) {
        return fmt::format(
            "{} guest {}{} from tapline's tables:\n{}",
            request.dry_run ? "would erase" : "erased",
            printable(request.guest_id, 100),
            result.name.empty() ? "" : fmt::format(" ({})", printable(result.name, 100)),
            rows_by_table_text(result.rows)
        );
    };
    options.require(context, [&] {
        request.justification.validate();
        request.dry_run = true;
        return describe(retention::erase_guest(session, request)) + "This is final.\n";
    });
    request.dry_run = options.dry_run;
    const auto result = retention::erase_guest(session, request);
    context.audit_result = "reason: " + result.reason;
    const std::string text =
        describe(result) +
        (request.dry_run
             ? "Nothing was changed.\n"
             : "Now delete the guest from the bar's tables. Backups and archives are unchanged.\n");
    print(
        context, {{"erased", !request.dry_run}, {"name", result.name}, {"rows", result.rows}}, text
    );
}

void add_period_commands(Command& app, Context& context) {
    const auto options = std::make_shared<PeriodOptions>();
    Command* family =
        app.add_subcommand("period", "close a period, so that its data can be deleted");
    family->require_subcommand();
    Command* close =
        family->add_subcommand("close", "record all balances at the period's end; this is final");
    close
        ->add_option(
            "--before", options->before, "the end of the period; UTC unless it has an offset"
        )
        ->type_name("TIME")
        ->required();
    close->add_option("--reason", options->reason, "required except with --dry-run")
        ->type_name("WHY");
    options->add_to(*close);
    close->footer(
        {.examples =
             {"tapline-central period close --before '2026-01-01 06:00+01' --reason 'year end'"}}
    );
    add_common_options(*close, context);
    close->callback([&context, options] { run_period_close(context, *options); });
    Command* list = family->add_subcommand("list", "list the closed periods");
    add_common_options(*list, context);
    list->callback([&context] { run_period_list(context); });
}

void add_archive_command(Command& app, Context& context) {
    const auto options = std::make_shared<PeriodOptions>();
    Command* archive = app.add_subcommand(
        "archive", "move the receipts and histories of closed periods to a file"
    );
    archive
        ->add_option(
            "--output", options->output, "default: archives/period-N.jsonl in the backup directory"
        )
        ->type_name("FILE");
    archive->add_option("--before", options->before, "first close a period that ends at this time")
        ->type_name("TIME");
    archive->add_option("--reason", options->reason, "with --before: why it is closed")
        ->type_name("WHY");
    archive->add_option("--batch", options->archive.batch_rows, "rows per transaction (5000)")
        ->in_range(std::int64_t{1}, retention::max_batch_rows)
        ->type_name("N");
    options->add_to(*archive);
    archive->footer(
        {.examples = {"tapline-central archive --output /mnt/archive/2025.jsonl"},
         .notes = "After an interruption, run the same command again."}
    );
    add_common_options(*archive, context);
    archive->callback([&context, options] { run_archive(context, *options); });
}

void add_erase_command(Command& app, Context& context) {
    const auto options = std::make_shared<EraseOptions>();
    retention::EraseRequest* request = &options->request;
    Command* erase =
        app.add_subcommand("erase", "erase a guest from tapline's tables; this is final");
    erase->add_option("--guest", request->guest_id, "the guest's key or whole name")
        ->type_name("GUEST")
        ->required();
    erase
        ->add_option(
            "--card", request->cards, "a card of this guest that the database doesn't link"
        )
        ->type_name("UID");
    erase->add_option("--reason", request->justification.reason, "recorded with your name")
        ->type_name("WHY");
    options->add_to(*erase);
    erase->footer(
        {.examples = {"tapline-central erase --guest 'Ada Lovelace' --reason 'on request'"},
         .notes = "Run it before you delete the guest from the bar's tables "
                  "(docs/reference/retention.md)."}
    );
    add_common_options(*erase, context);
    erase->callback([&context, options] { run_erase(context, *options); });
}

}  // namespace

void add_retention_commands(Command& app, Context& context) {
    add_period_commands(app, context);
    add_archive_command(app, context);
    add_erase_command(app, context);
}

}  // namespace tapline::cli
