// Rows -> pours, receipts, charges and draw-downs, inside a transaction that the caller holds. Both
// settling and the quarantine's verbs go through here, so that there is one way to charge.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ingest/settle/pour_time.hpp"
#include "central/ingest/settle/prior_booking.hpp"
#include "common/row_hash.hpp"

namespace tapline::settle {

/// One row on its way. The pointers are the caller's and outlive the call.
struct SettleRow {
    const std::string* journal_id = nullptr;
    std::int64_t epoch = 0;
    const std::string* revision = nullptr;
    const RawPour* raw = nullptr;
    const RowHash* hash = nullptr;
    const std::variant<CleanPour, Rejection>* pour = nullptr;
    const PourTime* time = nullptr;
    bool many_epochs = false;   ///< it may have been settled in another epoch of its journal
    bool maybe_copied = false;  ///< a copy of its journal, or the original, may hold it too
    Assignment given{};
    Flags extra_flags = 0;          ///< added to the receipt's flags
    bool was_acknowledged = false;  ///< the agent says that a central has acknowledged it before
    std::optional<Rejection> hold_back{};  ///< it waits for this reason instead of being charged

    /// Out: what became of it. A Charge has been settled under `pour_id`; a Rejection has left no
    /// trace, keep_rows writes it down.
    std::optional<Decision> decision;
    std::string pour_id;
    bool authorised = false;      ///< the bar had a row waiting for it, whose id pour_id is
    bool claims_booking = false;  ///< pour_id is a row booked by hand
    bool booked = false;          ///< book_rows() has inserted its row, under pour_id
    /// Its Charge then only describes this booking, and nothing but the receipt is written.
    std::optional<PriorBooking> prior_booking{};
    /// Stands in for the pour's time if the tap's clock can't be trusted.
    std::optional<std::int64_t> authorised_us{};
    std::optional<PourTime> narrowed{};  ///< set if the bar's records say more than `time`

    [[nodiscard]] const PourTime& best_time() const { return narrowed ? *narrowed : *time; }
};

[[nodiscard]] inline std::string_view hash_bytes(const RowHash& hash) noexcept {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): bytes are bytes
    return {reinterpret_cast<const char*>(hash.data()), hash.size()};
}

struct FoundFacts;

/// The points at which transactions that overlap coordinate their work.
class RowHooks {
  public:
    virtual ~RowHooks() = default;

    /// The rows have their facts, and nothing in the bar's tables is locked or written yet.
    virtual void before_locks(
        pg::Session& session,
        std::vector<SettleRow>& rows,
        FoundFacts& found,
        const DecideOptions& options
    ) = 0;
    /// Each row has its decision, and nobody is charged yet.
    virtual void after_decisions(const std::vector<SettleRow>& rows) = 0;
};

/// Set-based: the number of statements doesn't grow with ordinary rows. Throws what the session
/// throws; the transaction (or savepoint) must be rolled back then.
void settle_rows(pg::Session& session, std::vector<SettleRow>& rows, const DecideOptions& options);

/// The same, but the last writes may stay in the session's queue (pg/pipeline.hpp). The rows'
/// decisions are final. `chosen` and `hooks` may be null.
void queue_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
);

/// Returns the ways in which `row` could be charged, the earliest first, given what `row.given`
/// prescribes. Only reads. The result is empty for a row that is invalid or already settled.
[[nodiscard]] std::vector<Candidate> find_candidates(
    pg::Session& session, const SettleRow& row, const DecideOptions& options
);

/// Puts the rejected ones of `rows` into quarantine, once each. Gives how many weren't there yet.
[[nodiscard]] std::int64_t keep_rows(
    pg::Session& session, const std::vector<SettleRow>& rows, const bar::Chosen* chosen = nullptr
);

}  // namespace tapline::settle
