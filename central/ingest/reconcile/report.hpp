// Runs the checks of `reconcile` on one snapshot of the database.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/flags.hpp"
#include "central/ingest/reconcile/account.hpp"
#include "central/ingest/reconcile/days.hpp"
#include "central/ingest/reconcile/journals.hpp"
#include "central/ingest/reconcile/late_pours.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"

namespace tapline::reconcile {

enum class Scope { everything, guests, kegs, journals, z_reports, day };

struct ReportRequest {
    Scope scope = Scope::everything;
    std::optional<std::string> id;  ///< of a single guest, keg or journal
    std::string day;
    std::string zone = "UTC";
    std::vector<pours::BarDay> bar_days;  ///< if any, they replace the calendar day in `zone`
    std::optional<std::int64_t> tap_id;   ///< with Scope::day
    std::int64_t limit = 50;              ///< of listed guests, kegs and late pours, each
};

/// One account with the causes of its difference.
struct AccountReport {
    Account account;
    std::vector<Cause> causes;
};

struct AccountSummary {
    Subject subject = Subject::guest;
    std::size_t checked = 0;
    std::int64_t differing = 0;
    std::vector<AccountReport> listed{};  ///< the first that differ, or the requested account
    std::int64_t erased = 0;              ///< guests that the bar still has; they aren't checked
};

/// A part that wasn't checked is absent.
struct Report {
    std::vector<AccountSummary> accounts;
    std::optional<std::vector<JournalState>> journals;
    std::optional<LatePours> late_pours;
    std::optional<std::vector<TapDay>> taps;
    std::optional<pours::UnseenFlags> unseen_flags;
    std::optional<std::vector<settle::Gap>> gaps;
    std::optional<std::string> closed_through;

    [[nodiscard]] bool balanced() const;
};

/// Throws Error{usage, "not_there"} for an unknown id, and what Books and read_days throw.
[[nodiscard]] Report build_report(pg::Session& session, const ReportRequest& request);

/// The same in the caller's REPEATABLE READ transaction.
[[nodiscard]] Report build_report(const Books& books, const ReportRequest& request);

}  // namespace tapline::reconcile
