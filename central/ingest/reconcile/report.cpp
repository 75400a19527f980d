#include "central/ingest/reconcile/report.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ingest/reconcile/read_accounts.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

// All figures must be of one moment, whatever settles meanwhile. The rows of a day or a period lie
// close together, so looking them up is cheaper than the planner assumes.
constexpr std::string_view begin_report_sql =
    "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY; SET LOCAL jit = off;"
    " SET LOCAL random_page_cost = 1.1";

[[noreturn]] void throw_not_found(const char* what, const std::string& id) {
    throw Error(
        ErrorKind::usage,
        "not_there",
        fmt::format("there is no {} {}", what, id),
        "check the id, and which database DATABASE_URL names"
    );
}

AccountSummary check_accounts(const Books& books, Subject subject, const ReportRequest& request) {
    books.require_accounts("guests and kegs can't be compared");
    auto accounts = read_checked_accounts(books, subject, request.id);
    if (request.id && accounts.empty()) {
        throw_not_found(to_string(subject), *request.id);
    }
    AccountSummary summary{subject, accounts.size()};
    for (const Account& account : accounts) {
        if (account.erased) {
            --summary.checked;
            ++summary.erased;
            continue;
        }
        summary.differing += account.balanced() ? 0 : 1;
        if ((account.balanced() && !request.id) || summary.differing > request.limit) {
            continue;
        }
        summary.listed.push_back({account, {}});
        if (!account.balanced() && account.opening) {
            summary.listed.back().causes = explain(account, read_trail(books, account));
        }
    }
    return summary;
}

}  // namespace

bool Report::balanced() const {
    const auto differs = [](const AccountSummary& summary) { return summary.differing > 0; };
    const auto has_faults = [](const JournalState& journal) { return journal.fault_count > 0; };
    return std::ranges::none_of(accounts, differs) &&
           (!journals || std::ranges::none_of(*journals, has_faults)) &&
           (!late_pours || late_pours->unaccepted == 0) &&
           (!taps || std::ranges::all_of(*taps, &TapDay::balanced));
}

Report build_report(pg::Session& session, const ReportRequest& request) {
    const pg::Transaction snapshot(session, begin_report_sql);
    return build_report(Books(session), request);
}

Report build_report(const Books& books, const ReportRequest& request) {
    const bool everything = request.scope == Scope::everything;
    Report report;
    report.closed_through = books.closed_through();
    if (request.scope == Scope::guests || (everything && books.has_accounts())) {
        report.accounts.push_back(check_accounts(books, Subject::guest, request));
    }
    if (request.scope == Scope::kegs || (everything && books.has_accounts())) {
        report.accounts.push_back(check_accounts(books, Subject::keg, request));
    }
    if (request.scope == Scope::journals || everything) {
        report.journals = read_journals(books, request.id);
        if (request.id && report.journals->empty()) {
            throw_not_found("journal", *request.id);
        }
    }
    if (request.scope == Scope::z_reports && books.rules().shifts.empty()) {
        throw Error(
            ErrorKind::refused,
            "rules_lack_section",
            "this database has no Z reports that this role can read",
            "they need the section `shifts` of the settling rules: see docs/reference/settling.md"
        );
    }
    if ((request.scope == Scope::z_reports || everything) && !books.rules().shifts.empty()) {
        report.late_pours = find_late_pours(books, request.limit);
    }
    if (request.scope == Scope::day) {
        report.taps = request.bar_days.empty()
                          ? read_days(books, request.tap_id, request.day, request.zone)
                          : read_bar_days(books, request.tap_id, request.bar_days);
    }
    if (everything) {
        report.unseen_flags = pours::count_unseen(books.session());
        report.gaps = settle::list_gaps(books.session(), settle::GapFilter::unseen);
    }
    return report;
}

}  // namespace tapline::reconcile
