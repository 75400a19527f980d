// reconcile: money and beer against what made them, journals against their receipts.
#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <optional>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/reconcile_output.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/reconcile/correct.hpp"
#include "central/ingest/reconcile/late_pours.hpp"
#include "central/ingest/reconcile/read_accounts.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ingest/settle/prepare.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;
using reconcile::Subject;

struct ReconcileOptions {
    std::string guest;
    std::string keg;
    std::string journal;
    std::int64_t tap_id = 0;
    std::string day;
    std::string zone = "UTC";
    std::int64_t limit = 50;
    bool correct = false;
    std::string reason;
    reconcile::KnownPrice price;
};

/// What is printed at the end; balanced decides the exit code.
struct AccountFindings {
    bool balanced = true;
    Json json = Json::object();
    std::string text;
};

[[noreturn]] void usage(const std::string& what) {
    throw Error(ErrorKind::usage, "usage", what, "see `tapline-central reconcile --help`");
}

void check(const ReconcileOptions& options) {
    const int subjects =
        static_cast<int>(!options.guest.empty()) + static_cast<int>(!options.keg.empty()) +
        static_cast<int>(!options.journal.empty()) + static_cast<int>(!options.day.empty());
    if (subjects > 1) {
        usage("--guest, --keg, --journal and --day can't be combined; use one of them");
    }
    const auto& price = options.price;
    const bool has_price = !price.per_liter.empty();
    if (!options.correct && (has_price || !options.reason.empty())) {
        usage("--price and --reason require --correct");
    }
    if (options.correct && subjects > static_cast<int>(!options.guest.empty())) {
        usage("--correct applies to every guest, or to one --guest");
    }
    if (has_price != !price.beverage.empty() || has_price != !price.until.empty()) {
        usage("to give a past price, use --beverage, --price and --until together");
    }
    if (options.tap_id != 0 && options.day.empty()) {
        usage("--tap requires --day");
    }
    for (const auto* id : {&options.guest, &options.keg, &options.journal}) {
        if (!id->empty() && *id != "all" && !is_uuid(*id)) {
            usage(fmt::format("'{:.40}' isn't a UUID in lower case", *id));
        }
    }
}

/// "all" and nothing said are every one.
std::optional<std::string> only(const std::string& id) {
    return id.empty() || id == "all" ? std::nullopt : std::optional<std::string>(id);
}

[[noreturn]] void not_there(const char* what, const std::string& id) {
    throw Error(
        ErrorKind::usage,
        "not_there",
        fmt::format("there is no {} {}", what, id),
        "check the id, and which database DATABASE_URL names"
    );
}

void look_at_accounts(
    const reconcile::Books& books,
    Subject subject,
    const ReconcileOptions& options,
    AccountFindings& findings
) {
    const bool guest = subject == Subject::guest;
    const auto id = only(guest ? options.guest : options.keg);
    auto accounts = reconcile::read_accounts(books, subject, id);
    if (id && accounts.empty()) {
        not_there(guest ? "guest" : "keg", *id);
    }
    Json list = Json::array();
    std::int64_t differing = 0;
    for (auto& account : accounts) {
        if (!guest && account.difference() > 0 && account.changes < 0) {
            account.never_there = flow_beyond(account, reconcile::read_trail(books, account));
        }
        differing += account.balanced() ? 0 : 1;
        if ((account.balanced() && !id) || differing > options.limit) {
            continue;
        }
        AccountReport report{account, {}};
        if (!account.balanced() && account.opening) {
            report.causes = explain(account, reconcile::read_trail(books, account));
        }
        list.push_back(account_json(report));
        findings.text += account_text(report);
    }
    const char* many = guest ? "guests" : "kegs";
    if (differing > options.limit) {
        findings.text += fmt::format("(the first {}; --limit N shows more)\n", options.limit);
    }
    if (!id) {
        findings.text += fmt::format(
            "{}, {} with a difference\n",
            counted(accounts.size(), guest ? "guest" : "keg"),
            differing
        );
    }
    findings.json[many] = {
        {"checked", accounts.size()}, {"differing", differing}, {"listed", std::move(list)}};
    findings.balanced = findings.balanced && differing == 0;
}

void look_at_journals(
    const reconcile::Books& books, const ReconcileOptions& options, AccountFindings& findings
) {
    const auto id = only(options.journal);
    const auto journals = reconcile::read_journals(books, id);
    if (id && journals.empty()) {
        not_there("journal", *id);
    }
    Json list = Json::array();
    for (const auto& state : journals) {
        findings.text += journal_text(state);
        findings.balanced = findings.balanced && state.fault_count == 0;
        list.push_back(journal_json(state));
    }
    findings.json["journals"] = std::move(list);
}

void look_at_days(
    const reconcile::Books& books, const ReconcileOptions& options, AccountFindings& findings
) {
    std::optional<std::int64_t> tap_id;
    if (options.tap_id != 0) {
        tap_id = options.tap_id;
    }
    Json list = Json::array();
    for (const auto& day : reconcile::read_days(books, tap_id, options.day, options.zone)) {
        findings.text += day_text(day);
        findings.balanced = findings.balanced && day.balanced();
        list.push_back(day_json(day));
    }
    if (list.empty()) {
        findings.text += "No pour on that day.\n";
    }
    findings.json["day"] = options.day;
    findings.json["zone"] = options.zone;
    findings.json["taps"] = std::move(list);
}

void check_z_reports(
    const reconcile::Books& books, const ReconcileOptions& options, AccountFindings& findings
) {
    const reconcile::LatePours late = reconcile::find_late_pours(books, options.limit);
    Json list = Json::array();
    for (const auto& pour : late.listed) {
        findings.text += fmt::format(
            "Z report of shift {} {} pour {} of {}: {} ml, {} ({})\n",
            pour.shift_id,
            pour.cause == "booking_corrected" ? "has a booking by hand in place of" : "lacks",
            pour.pour_id,
            pour.poured_at,
            pour.volume_ml,
            settle::money_text(pour.amount_cents),
            pour.cause
        );
        list.push_back(
            {{"pour_id", pour.pour_id},
             {"shift_id", pour.shift_id},
             {"poured_at", pour.poured_at},
             {"volume_ml", pour.volume_ml},
             {"amount_cents", pour.amount_cents},
             {"cause", pour.cause}}
        );
    }
    if (late.count > options.limit) {
        findings.text += fmt::format("(the newest {}; --limit N shows more)\n", options.limit);
    }
    if (late.count > 0) {
        findings.text += fmt::format(
            "{} missing from Z reports, {} settled in the last {} days\n",
            counted(late.count, "pour"),
            late.recent,
            reconcile::late_pour_alert_days
        );
    }
    findings.json["missing_from_z_reports"] = {
        {"count", late.count}, {"recent", late.recent}, {"listed", std::move(list)}};
    findings.balanced = findings.balanced && late.recent == 0;
}

void refuse_without_accounts(const reconcile::Books& books, const std::string& what) {
    if (!books.has_accounts()) {
        throw Error(
            ErrorKind::refused,
            "own_tables",
            fmt::format(
                "{}, because this database has tables of its own and doesn't record other balance "
                "changes",
                what
            ),
            "`reconcile --journal all` and `--day` compare your pours with their receipts"
        );
    }
}

Json wrong_json(const std::vector<reconcile::WrongPour>& pours, bool booked) {
    Json list = Json::array();
    std::int64_t difference = 0;
    for (const auto& pour : pours) {
        difference += pour.difference();
        list.push_back(
            {{"pour_id", pour.pour_id},
             {"guest_id", pour.guest_id},
             {"beverage", pour.beverage},
             {"poured_at", pour.poured_at},
             {"volume_ml", pour.volume_ml},
             {"charged_cents", pour.charged_cents},
             {"right_cents", pour.right_cents}}
        );
    }
    return {{"pours", list}, {"difference_cents", difference}, {"booked", booked}};
}

std::string wrong_text(const std::vector<reconcile::WrongPour>& pours, std::int64_t limit) {
    std::string text;
    std::int64_t difference = 0;
    std::int64_t shown = 0;
    for (const auto& pour : pours) {
        difference += pour.difference();
        if (shown++ < limit) {
            text += fmt::format(
                "{}  {}  {} ml {}: charged {}, should be {}\n",
                pour.poured_at,
                printable(pour.guest, 40),
                pour.volume_ml,
                printable(pour.beverage, 40),
                settle::money_text(pour.charged_cents),
                settle::money_text(pour.right_cents)
            );
        }
    }
    if (shown > limit) {
        text += fmt::format("(the first {}; --limit N shows more)\n", limit);
    }
    return text + fmt::format(
                      "{} charged at the price in effect when poured; guests {} {}\n",
                      counted(pours.size(), "pour wasn't", "pours weren't"),
                      difference < 0 ? "owe" : "get back",
                      settle::money_text(difference < 0 ? -difference : difference)
                  );
}

/// A run that is cut off is run again, and books the others.
void book_by_guest(
    const reconcile::Books& books,
    const std::vector<reconcile::WrongPour>& pours,
    const std::string& reason
) {
    for (auto first = pours.begin(); first != pours.end();) {
        const auto next = std::find_if(first, pours.end(), [&first](const auto& pour) {
            return pour.guest_id != first->guest_id;
        });
        pg::Transaction transaction(books.session());
        books.session().set_local_timeouts(std::chrono::seconds(10), std::chrono::minutes(1));
        reconcile::book_differences(books, {first, next}, revision::who(), reason);
        transaction.commit();
        first = next;
    }
}

void correct_prices(Context& context, const ReconcileOptions& options) {
    pg::Session session(context.connect_options());
    const reconcile::Books books(session);
    refuse_without_accounts(books, "prices can't be corrected");
    const auto price =
        options.price.per_liter.empty() ? std::nullopt : std::optional(options.price);
    const auto pours = reconcile::find_wrong(books, only(options.guest), price);
    const bool book = !pours.empty() && !options.reason.empty();
    if (book) {
        book_by_guest(books, pours, printable(options.reason, 1'000));
    }
    if (context.json) {
        std::cout << json_text(wrong_json(pours, book)) << '\n';
    } else if (pours.empty()) {
        std::cout << "Every pour cost the price that was in effect when it was poured.\n";
    } else {
        std::cout << wrong_text(pours, options.limit)
                  << (book ? "booked: each guest has a `correction` row in the table transactions\n"
                           : "nothing was booked; add --reason 'WHY' to book these corrections\n");
    }
    context.exit_code = pours.empty() || book ? 0 : 1;
}

void reconcile_all(Context& context, const ReconcileOptions& options) {
    check(options);
    if (options.correct) {
        correct_prices(context, options);
        return;
    }
    pg::Session session(context.connect_options());
    reconcile::must_have_balances(session);
    // One moment for every figure, whatever settles meanwhile.
    pg::Transaction transaction(
        session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"
    );
    const reconcile::Books books(session);
    AccountFindings findings;
    const bool everything = options.guest.empty() && options.keg.empty() &&
                            options.journal.empty() && options.day.empty();
    if (!options.guest.empty() || !options.keg.empty()) {
        refuse_without_accounts(books, "guests and kegs can't be compared");
    }
    if (everything && !books.has_accounts()) {
        findings.text +=
            "Guests and kegs: not compared, because this database has tables of its own\n";
    }
    if ((everything && books.has_accounts()) || !options.guest.empty()) {
        look_at_accounts(books, Subject::guest, options, findings);
    }
    if ((everything && books.has_accounts()) || !options.keg.empty()) {
        look_at_accounts(books, Subject::keg, options, findings);
    }
    if (everything || !options.journal.empty()) {
        look_at_journals(books, options, findings);
    }
    if (everything && !books.rules().shifts.empty()) {
        check_z_reports(books, options, findings);
    }
    if (!options.day.empty()) {
        look_at_days(books, options, findings);
    }
    Json json{{"balanced", findings.balanced}};
    json.update(findings.json);
    print(context, json, findings.text);
    context.exit_code = findings.balanced ? 0 : 1;
}

}  // namespace

void add_reconcile_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<ReconcileOptions>();
    Verb* verb = app.add_subcommand(
        "reconcile", "check balances and kegs against their history; exit 1 on a difference"
    );
    verb->add_option("--guest", options->guest, "one guest")->type_name("UUID|all");
    verb->add_option("--keg", options->keg, "one keg")->type_name("UUID|all");
    verb->add_option("--journal", options->journal, "one journal")->type_name("UUID|all");
    verb->add_option("--tap", options->tap_id, "with --day: only this tap")
        ->in_range(1, 2147483647)
        ->type_name("N");
    verb->add_option("--day", options->day, "show that day's pours, per tap")
        ->type_name("YYYY-MM-DD");
    verb->add_option("--zone", options->zone, "the time zone for --day")
        ->type_name("NAME")
        ->option_text("NAME (UTC)");
    verb->add_option("--limit", options->limit, "explain at most N differing guests and kegs")
        ->in_range(1, 100000)
        ->type_name("N");
    verb->add_flag(
        "--correct", options->correct, "find pours not charged at the price in effect when poured"
    );
    verb->add_option(
            "--reason", options->reason, "with --correct: book the differences with this reason"
    )
        ->type_name("WHY");
    verb->add_option("--beverage", options->price.beverage, "the beverage that --price applies to")
        ->type_name("NAME");
    verb->add_option(
            "--price",
            options->price.per_liter,
            "the price per litre for pours that are older than the price history"
    )
        ->in_range(0.0, 99'999'999.0)
        ->type_name("MONEY");
    verb->add_option("--from", options->price.from, "when that price took effect")
        ->type_name("TIME");
    verb->add_option("--until", options->price.until, "when that price ended")->type_name("TIME");
    verb->footer(
        "Examples:\n"
        "  tapline-central reconcile\n"
        "  tapline-central reconcile --guest 00000000-0000-4000-8001-000000000001\n"
        "  tapline-central reconcile --tap 3 --day 2026-11-20 --zone Europe/Berlin\n"
        "  tapline-central reconcile --journal all --json\n"
        "  tapline-central reconcile --correct --reason 'charged after the change of price'\n"
        "By default every guest, keg and journal is checked. docs/reconcile.md explains the terms."
    );
    add_common_options(*verb, context);
    verb->callback([&context, options] { reconcile_all(context, *options); });
}

}  // namespace tapline::cli
