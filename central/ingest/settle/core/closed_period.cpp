#include "central/ingest/settle/core/closed_period.hpp"

#include <string>

#include "central/db/pg/decode.hpp"

namespace tapline::settle {

namespace {

constexpr pg::Statement find_retention_limits{"settle_retention", R"sql(
SELECT (extract(epoch FROM l.closed_through) * 1000000)::bigint, (extract(epoch FROM l.archived_through) * 1000000)::bigint,
    (extract(epoch FROM l.erased_through) * 1000000)::bigint
FROM tapline.retention_limits() l
)sql"};

constexpr pg::Statement find_card_erasure{
    "settle_erased_card",
    "SELECT (extract(epoch FROM tapline.card_erased_through($1::text)) * 1000000)::bigint"};

/// Whether the pour needs history from before `limit_us`. A guess needs only its likeliest time.
bool may_precede(const PourTime& time, std::optional<std::int64_t> limit_us, bool guess) {
    if (!limit_us) {
        return false;
    }
    if (guess) {
        const auto likeliest_us = time.assignment_us() ? time.assignment_us() : time.latest_us;
        return likeliest_us && *likeliest_us <= *limit_us;
    }
    const auto earliest_us = time.latest_us ? time.earliest_us : time.assignment_us();
    return !earliest_us || *earliest_us <= *limit_us;
}

}  // namespace

RetentionLimits read_retention_limits(pg::Session& session) {
    return current_retention_limits(queue_retention_limits(session));
}

pg::Pending queue_retention_limits(pg::Session& session) {
    return pg::enqueue(session, find_retention_limits);
}

RetentionLimits current_retention_limits(const pg::Pending& queued) {
    return pg::decode<RetentionLimits>(queued.get_current()[0]);
}

bool is_closed_or_erased(
    pg::Session& session,
    const RetentionLimits& limits,
    const std::string& card_uid,
    std::int64_t time_us
) {
    return time_us <= limits.closed_through_us ||
           (time_us <= limits.erased_through_us &&
            time_us <= session.exec(find_card_erasure, card_uid)[0].optional_integer(0));
}

std::optional<Rejection> check_retention(
    pg::Session& session,
    const RetentionLimits& limits,
    const SettleRow& row,
    const DecideOptions& options
) {
    const PourTime& time = row.best_time();
    const auto& pour = row.pour->value();
    const bool guess = options.guess_uncertain;
    const bool has_guest = !row.given.guest_id.empty();
    const bool has_price = row.given.price_cents_per_liter || row.given.amount_cents ||
                           (options.price_from_journal && pour.price_cents);
    if ((!has_guest || row.given.keg_id.empty() || !has_price) &&
        may_precede(time, limits.archived_through_us, guess)) {
        return Rejection{
            std::string(history_missing_code),
            "the history of cards, kegs and prices at the pour's time has been archived; name its "
            "guest, its keg and the price per litre of that time"};
    }
    if (!has_guest && may_precede(time, limits.erased_through_us, guess)) {
        const pg::Result erased = session.exec(find_card_erasure, pour.card_uid);
        if (may_precede(time, erased[0].optional_integer(0), guess)) {
            return Rejection{
                std::string(history_missing_code),
                "the card may have belonged to an erased guest at the pour's time; name its guest"};
        }
    }
    // A row that was acknowledged before is suspect even if it only may be that old. So is a
    // renumbered row that has lost its time.
    const bool maybe_resent = row.was_acknowledged || (row.many_epochs && !time.recorded_us);
    if (!options.operator_decided &&
        may_precede(time, limits.closed_through_us, !maybe_resent || has_guest)) {
        return Rejection{
            std::string(closed_period_code),
            "the pour is dated in a closed period; it may have been paid and deleted since"};
    }
    return std::nullopt;
}

}  // namespace tapline::settle
