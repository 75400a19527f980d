// Operator actions on quarantined pours: show, retry, resolve, write off and dismiss. Each decision
// is one transaction that includes its row in quarantine_decision and its release for the journal.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/assignment.hpp"
#include "common/pour.hpp"

namespace tapline::settle {

inline constexpr std::int64_t max_listed = 10'000;

struct QuarantineItem {
    std::int64_t id = 0;
    std::string controller;
    std::string journal_id;
    std::int64_t epoch = 0;
    std::int64_t seq = 0;
    std::string revision;
    std::string code;
    std::string detail;
    std::string state;  ///< waiting or dismissed; settled or duplicate once it has left
    std::optional<std::string> client_tx_id;
    std::string created_at;  ///< ISO 8601, UTC
    std::string raw;         ///< JSON of the row as it came
};

struct QuarantineFilter {
    std::string code;        ///< empty: all; "settle_error": each of settle_error/<SQLSTATE>
    std::string journal_id;  ///< empty: all
    bool dismissed = false;  ///< also those
    std::int64_t after_id = 0;
    bool newest_first = false;
    std::int64_t limit = 100;  ///< at most max_listed
};

/// Ascending by id unless the newest come first.
[[nodiscard]] std::vector<QuarantineItem> list_quarantine(
    pg::Session& session, const QuarantineFilter& filter
);

struct PastDecision {
    std::string action;
    std::string who;
    std::string reason;
    std::string outcome;
    std::string decided_at;
};

/// One that has left the quarantine too: as it was last decided on, state settled or duplicate.
/// Throws Error{usage, "not_in_quarantine"}.
[[nodiscard]] QuarantineItem find_quarantined(pg::Session& session, std::int64_t id);
/// Oldest first, at most 100.
[[nodiscard]] std::vector<PastDecision> decisions_on(pg::Session& session, std::int64_t id);

struct OperatorWord {
    std::string who;
    std::string reason;
    bool price_from_journal = false;
    bool guess_uncertain = false;
    bool is_preview = false;  ///< a write-off or dismissal is rolled back
};

/// What an operator puts in the place of what the row says.
struct Override {
    std::string card_uid;
    std::optional<std::int64_t> tap_id;
    std::optional<std::int64_t> volume_ml;
    std::string keg_id;     ///< UUID, lower case
    bool new_id = false;    ///< the row's id belongs to another pour
    bool separate = false;  ///< a booking by hand that matches it was for other beer
    /// The payer, whoever held the card. A candidate's assignment() fits here too. `keg_id` above
    /// takes precedence over the keg in it.
    Assignment given{};
    std::vector<Column> values{};  ///< of added columns
};

/// The charges that a waiting pour could get, oldest first; several if it is in doubt. Empty if it
/// can't be charged as it is, lies in a lapse, or no longer waits. Only reads, also inside a
/// transaction.
[[nodiscard]] std::vector<Candidate> candidates_of(
    pg::Session& session,
    std::int64_t id,
    const OperatorWord& word = {},
    const Override& instead = {}
);

/// A booking by hand that may be for a waiting pour.
struct MatchedBooking {
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    bool is_replaced = false;
    std::int64_t refund_cents = 0;  ///< of this, what goes back to the guest who is charged
};

struct MoveResult {
    std::int64_t id = 0;
    std::string outcome;  ///< settled, duplicate (pours had it), dismissed, written_off or waiting
    std::string code;     ///< why it waits still
    std::string detail;
    std::string pour_id;
    // What was charged or written off.
    std::string guest_id{};
    std::string keg_id{};
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::int64_t balance_cents = 0;  ///< the charged guest's, afterwards
    std::optional<MatchedBooking> booking{};
    /// What was charged or waived when the pour seemed interrupted. This concerns only the rest.
    std::int64_t decided_ml = 0;
    bool is_interrupted = false;      ///< its volume is only what the tap has reported
    bool device_may_hold_it = false;  ///< the same pour may still arrive

    [[nodiscard]] std::int64_t balance_change_cents() const {
        return (booking ? booking->refund_cents : 0) - amount_cents;
    }
};

// All decisions throw Error{usage, "not_in_quarantine"}, Error{refused, "dismissed" |
// "decided" | "hold"}, and what
// the session throws; then nothing has been moved.

/// The same decision as at settling, on today's cards, taps and kegs.
MoveResult retry_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word);

/// Every one that waits by then; what somebody else moves meanwhile is left out. `filter.limit` is
/// how many are read at a time.
void retry_all(
    pg::Session& session,
    QuarantineFilter filter,
    const OperatorWord& word,
    const std::function<void(const MoveResult&)>& use
);

struct Preview {
    MoveResult result;
    std::string guest_id;  ///< this and the rest: only if the outcome is "settled"
    std::string card_uid;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
};

/// What resolve_if would do now. It does the same work, and rolls it back.
[[nodiscard]] Preview preview_resolving(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
);

/// The same without overrides, for showing a pour that is interrupted or may have been booked.
/// Returns nullopt for other pours, and if it can't be tried now.
[[nodiscard]] std::optional<MoveResult> try_preview(
    pg::Session& session, const QuarantineItem& item, const OperatorWord& word
);

/// By the operator's word: legacy rows are charged; an id that is missing, unusable or in conflict
/// is replaced by "tapline-<row hash>"; times and prices that can't be read count as unknown. A
/// volume is never made up: without a usable one the pour waits until the operator names it.
/// A pour that matches a booking by hand claims it, and corrects it if the volumes differ.
/// It is rolled back unless `agrees` accepts what it has done.
[[nodiscard]] std::optional<Preview> resolve_if(
    pg::Session& session,
    std::int64_t id,
    const Override& instead,
    const OperatorWord& word,
    const std::function<bool(const Preview&)>& agrees
);

/// Nobody will be charged; the row is kept. Throws Error{refused, "production"} where the
/// database's setting `environment` is production or absent.
MoveResult dismiss_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word);

/// What a write-off uses in place of the recorded values.
struct WriteOffOptions {
    std::optional<std::int64_t> tap_id{};
    std::optional<std::int64_t> volume_ml{};  ///< 0: no beer left a keg
    std::string keg_id{};
};

/// Nobody pays, and the beer is deducted from its keg. Allowed in production. The row is kept as
/// dismissed, with a decision whose action is "write_off". No keg changes, and the result's keg_id
/// is empty, if volume or keg are unknown or the beer may have been deducted already.
/// Also throws Error{refused, "keg_uncertain"} and Error{usage, "unknown_keg"}.
MoveResult write_off_quarantined(
    pg::Session& session,
    std::int64_t id,
    const OperatorWord& word,
    const WriteOffOptions& options = {}
);

}  // namespace tapline::settle
