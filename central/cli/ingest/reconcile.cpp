// reconcile: money and beer against what made them, journals against their receipts.
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/change_charges.hpp"
#include "central/cli/ingest/reconcile_output.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/devices/retire.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/reconcile/accept.hpp"
#include "central/ingest/reconcile/correct.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

using reconcile::Scope;

struct ReconcileOptions : Confirmation {
    std::string guest;
    std::string keg;
    std::string journal;
    bool z_reports = false;
    std::optional<std::int64_t> tap_id;
    std::string zone;
    std::optional<std::string> bar;
    reconcile::ReportRequest request;
    bool correct = false;
    bool accept = false;
    std::string reason;
    reconcile::KnownPrice price;
    std::string change_id;
    std::string changes_directory;
};

[[noreturn]] void usage(const std::string& what) {
    throw Error(ErrorKind::usage, "usage", what, "see `tapline-central reconcile --help`");
}

void check(const ReconcileOptions& options) {
    const int subjects =
        static_cast<int>(!options.guest.empty()) + static_cast<int>(!options.keg.empty()) +
        static_cast<int>(!options.journal.empty()) + static_cast<int>(options.z_reports) +
        static_cast<int>(!options.request.day.empty());
    if (subjects > 1) {
        usage("--guest, --keg, --journal, --z-reports and --day can't be combined; use one of them"
        );
    }
    const auto& price = options.price;
    const bool has_price = !price.per_liter.empty();
    if (!options.correct && (has_price || (!options.accept && !options.reason.empty()))) {
        usage("--price requires --correct, and --reason requires --correct or --accept-repair");
    }
    if (options.accept && (options.correct || !options.request.day.empty())) {
        usage("--accept-repair can't be combined with --correct or --day");
    }
    if (options.correct && subjects > static_cast<int>(!options.guest.empty())) {
        usage("--correct applies to every guest, or to one --guest");
    }
    if (has_price != !price.beverage.empty() || has_price != !price.until.empty()) {
        usage("to give a past price, use --beverage, --price and --until together");
    }
    if (!options.change_id.empty() && (!options.correct || has_price)) {
        usage("--change requires --correct, and can't be combined with --price");
    }
    if (options.tap_id && options.request.day.empty()) {
        usage("--tap requires --day");
    }
    if (options.bar && (options.request.day.empty() || !options.zone.empty())) {
        usage("--bar requires --day, and can't be combined with --zone");
    }
    for (const auto* id : {&options.guest, &options.keg, &options.journal}) {
        if (!id->empty() && *id != "all" && !is_uuid(*id) &&
            (id != &options.journal || !fleet::is_journal_id_start(*id))) {
            usage(fmt::format("'{:.40}' isn't a UUID in lower case", *id));
        }
    }
}

/// Returns nullopt (no filter) if the option is empty or "all".
std::optional<std::string> parse_id_filter(const std::string& option) {
    return option.empty() || option == "all" ? std::nullopt : std::optional(option);
}

reconcile::ReportRequest to_request(const ReconcileOptions& options) {
    reconcile::ReportRequest request = options.request;
    if (!options.guest.empty()) {
        request.scope = Scope::guests;
        request.id = parse_id_filter(options.guest);
    } else if (!options.keg.empty()) {
        request.scope = Scope::kegs;
        request.id = parse_id_filter(options.keg);
    } else if (!options.journal.empty()) {
        request.scope = Scope::journals;
        request.id = parse_id_filter(options.journal);
    } else if (options.z_reports) {
        request.scope = Scope::z_reports;
    } else if (!request.day.empty()) {
        request.scope = Scope::day;
        request.tap_id = options.tap_id;
    }
    return request;
}

/// Unlike other money, this option has always taken any decimal number, such as 9.505.
std::string read_past_price(const std::string& text) {
    char* end = nullptr;
    const double price = std::strtod(text.c_str(), &end);
    const bool is_number = !text.empty() && *end == '\0' && price >= 0 && price < 1e8 &&
                           text.find_first_of("xX") == std::string::npos;
    return is_number ? text : settle::money_text(parse_cents(text));
}

const char* unbooked_text(const ReconcileOptions& options) {
    return options.dry_run ? "nothing was booked, because this is a dry run\n"
                           : "nothing was booked; add --reason 'WHY' to book these corrections\n";
}

void correct_prices(Context& context, const ReconcileOptions& options) {
    pg::Session session(context.connect_options());
    const reconcile::Books books(session);
    const auto price =
        options.price.per_liter.empty() ? std::nullopt : std::optional(options.price);
    const auto pours = reconcile::find_mispriced(books, parse_id_filter(options.guest), price);
    const bool book = !pours.empty() && !options.reason.empty() && !options.dry_run;
    if (book) {
        options.require(context, [&] {
            return mispriced_pours_text(pours, options.request.limit);
        });
        reconcile::book_differences(
            books, pours, revision::who(), printable(options.reason, 1'000)
        );
    }
    if (context.json) {
        std::cout << json_text(mispriced_pours_json(pours, book)) << '\n';
    } else if (pours.empty()) {
        std::cout << "No pour was found to correct. Some pours aren't checked, such as those whose "
                     "price an operator chose. After a restore, the prices on record may be out of "
                     "date.\n";
    } else {
        const char* booked =
            reconcile::appends_corrections(books)
                ? "booked: `tapline-central pours show` lists each pour's correction\n"
                : "booked: each guest has a `correction` row in the table transactions\n";
        std::cout << mispriced_pours_text(pours, options.request.limit)
                  << (book ? booked : unbooked_text(options));
    }
    context.exit_code = pours.empty() || book ? 0 : 1;
}

void correct_change(Context& context, const ReconcileOptions& options) {
    const std::string directory = options.changes_directory.empty()
                                      ? context.settings().change.directory
                                      : options.changes_directory;
    const auto connect = [&context] { return context.connect_options(); };
    std::cerr << change::sync_warnings(change::sync_records(connect, directory));
    const change::Record record(directory, options.change_id, {});
    pg::Session session(context.connect_options());
    change::require_planned_database(session, change::fold(record).planned());
    const auto charges =
        change::find_change_charges(session, record, parse_id_filter(options.guest));
    const auto& pours = charges.correctable;
    const bool book = !pours.empty() && !options.reason.empty() && !options.dry_run;
    std::string text = change_charges_text(record.id(), charges, options.request.limit);
    if (book) {
        options.require(context, [&] { return std::exchange(text, ""); });
        reconcile::book_differences(
            reconcile::Books(session), pours, revision::who(), printable(options.reason, 1'000)
        );
        text += fmt::format("booked {}\n", counted(pours.size(), "correction"));
    } else if (!pours.empty()) {
        text += unbooked_text(options);
    }
    print(context, change_charges_json(charges, book), text);
    context.exit_code = pours.empty() || book ? 0 : 1;
}

void accept_repairs(const Context& context, const ReconcileOptions& options) {
    pg::Session session(context.connect_options());
    const auto request = to_request(options);
    const auto effect = [&] {
        return reconcile_text(reconcile::build_report(session, request), request) +
               "These differences would never be reported again.\n";
    };
    if (!options.allows(context, effect)) {
        return;
    }
    const auto accepted =
        reconcile::accept_differences(session, request, {revision::who(), options.reason});
    context.audit_result = fmt::format(
        "amount: {}; volume: {} ml",
        settle::money_text(accepted.difference_cents),
        accepted.difference_ml
    );
    auto json = reconcile_json(accepted.before, request);
    json["accepted"] = {
        {"guests", accepted.guests}, {"kegs", accepted.kegs}, {"pours", accepted.pours}};
    const std::string summary = fmt::format(
        "accepted the differences of {}, {} and {}\n",
        counted(accepted.guests, "guest"),
        counted(accepted.kegs, "keg"),
        counted(accepted.pours, "pour")
    );
    print(context, json, reconcile_text(accepted.before, request) + summary);
}

/// A day was always UTC's by default, and it stays so until a bar is named or has a day of its own.
void choose_days(
    const Context& context,
    pg::Session& session,
    const ReconcileOptions& options,
    reconcile::ReportRequest& request
) {
    if (!options.zone.empty()) {
        request.zone = options.zone;
        return;
    }
    const std::string page_zone = context.settings().page.zone;
    const pours::BarDays calendar(session, page_zone);
    if (options.bar || calendar.has_own_days()) {
        request.zone = page_zone;
        request.bar_days = pours::only_bar(calendar.find(request.day), options.bar);
        request.day = request.bar_days.back().date;
    } else if (page_zone != request.zone) {
        std::cerr << fmt::format(
            "This is the day in UTC. For the page's day, add --zone {}.\n", page_zone
        );
    }
}

void add_repair_options(Command* verb, const std::shared_ptr<ReconcileOptions>& options) {
    verb->add_flag(
        "--correct", options->correct, "find pours not charged at the price in effect when poured"
    );
    verb->add_option(
            "--change",
            options->change_id,
            "with --correct: find pours at the prices of this rolled-back change"
    )
        ->type_name("ID");
    verb->add_option("--changes", options->changes_directory, "the directory of the change records")
        ->type_name("DIR");
    verb->add_flag(
        "--accept-repair", options->accept, "accept the differences of a deliberate repair"
    );
    verb->add_option(
            "--reason",
            options->reason,
            "with --correct or --accept-repair: book it with this reason"
    )
        ->type_name("WHY");
    verb->add_option("--beverage", options->price.beverage, "the beverage that --price applies to")
        ->type_name("NAME");
    verb->add_option_function(
            "--price",
            [options](const std::string& text) {
                options->price.per_liter = read_past_price(text);
            },
            "the price per litre for pours that are older than the price history"
    )
        ->type_name("MONEY");
    verb->add_option("--from", options->price.from, "when that price took effect")
        ->type_name("TIME");
    verb->add_option("--until", options->price.until, "when that price ended")->type_name("TIME");
}

void reconcile_all(Context& context, ReconcileOptions options) {
    if (parse_id_filter(options.guest) && !is_uuid(options.guest)) {
        pg::Session session(context.connect_options());
        const auto guests =
            pours::find_one_guest(session, *bar::choose_rules(session).rules, options.guest);
        if (guests.empty()) {
            usage(fmt::format("no guest '{}' was found", printable(options.guest, 100)));
        }
        options.guest = guests.begin()->first;
    }
    check(options);
    if (!options.change_id.empty()) {
        correct_change(context, options);
        return;
    }
    if (options.correct) {
        correct_prices(context, options);
        return;
    }
    if (options.accept) {
        accept_repairs(context, options);
        return;
    }
    pg::Session session(context.connect_options());
    use_bar_wording(session);
    auto request = to_request(options);
    if (request.scope == Scope::journals && request.id) {
        request.id = fleet::complete_journal_id(session, *request.id);
    }
    if (request.scope == Scope::day) {
        choose_days(context, session, options, request);
        if (const auto date = pours::parse_day_name(request.day).date) {
            request.day = *date;
        } else {
            pg::Session local = connect_in_zone(context, request.zone);
            request.day = pours::with_calendar_date(local, request.day);
        }
    }
    const auto report = reconcile::build_report(session, request);
    const std::string verdict = report.balanced()
                                    ? coloured(Colour::green, "No difference was found.")
                                    : coloured(Colour::red, "The books differ.");
    print(
        context, reconcile_json(report, request), verdict + '\n' + reconcile_text(report, request)
    );
    context.exit_code = report.balanced() ? 0 : 1;
}

}  // namespace

void add_reconcile_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ReconcileOptions>();
    Command* verb = app.add_subcommand(
        "reconcile", "check balances and kegs against their history; exit 1 on a difference"
    );
    verb->add_option("--guest", options->guest, "a guest's key or name, or all")
        ->type_name("GUEST");
    verb->add_option("--keg", options->keg, "a keg's key, or all")->type_name("KEG");
    verb->add_option("--journal", options->journal, "the details of one journal, or of all")
        ->type_name("UUID");
    verb->add_flag("--z-reports", options->z_reports, "only the pours that Z reports lack");
    verb->add_option("--tap", options->tap_id, "with --day: only this tap")
        ->in_range(0, 2147483647)
        ->type_name("N");
    verb->add_option("--day", options->request.day, "show that day's pours, per tap")
        ->type_name("DAY");
    verb->add_option(
            "--zone", options->zone, "use this time zone's calendar day, not each bar's day"
    )
        ->type_name("NAME");
    add_bar_filter(*verb, options->bar);
    verb->add_option(
            "--limit", options->request.limit, "explain at most N differing guests and kegs"
    )
        ->in_range(1, 100000)
        ->type_name("N");
    add_repair_options(verb, options);
    verb->footer(
        {.examples =
             {"tapline-central reconcile",
              "tapline-central reconcile --guest Lovelace",
              "tapline-central reconcile --tap 3 --day 2026-11-20 --bar Harbour",
              "tapline-central reconcile --journal all --json",
              "tapline-central reconcile --correct --reason 'charged after the change of price'",
              "tapline-central reconcile --accept-repair --keg all --reason 'the kegs were "
              "weighed'"},
         .notes = "By default every guest, keg and journal is checked. docs/reference/reconcile.md "
                  "explains the terms."}
    );
    options->add_to(*verb);
    add_common_options(*verb, context);
    verb->callback([&context, options] { reconcile_all(context, *options); });
}

}  // namespace tapline::cli
