#include "central/ingest/pours/flags.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

struct FlagInfo {
    settle::Flags flag;
    std::string_view name;
    std::string_view meaning;
};

constexpr std::array<FlagInfo, 19> known_flags{{
    {settle::flag_inactive_card, "inactive_card", "the card was blocked or not in use"},
    {settle::flag_inactive_guest, "inactive_guest", "the guest was blocked"},
    {settle::flag_overdrawn, "overdrawn", "the charge left the balance below zero"},
    {settle::flag_tap_locked, "tap_locked", "the tap wasn't active"},
    {settle::flag_keg_not_in_use, "keg_not_in_use", "the keg was empty or not in use"},
    {settle::flag_assignment_uncertain,
     "assignment_uncertain",
     "the payer, keg or price is a guess"},
    {settle::flag_price_differs,
     "price_differs",
     "the tap showed another amount than was charged or booked"},
    {settle::flag_volume_unreliable,
     "volume_unreliable",
     "taps of that time recorded too little volume"},
    {settle::flag_card_respelled, "card_respelled", "the tap spelled the card differently"},
    {settle::flag_legacy, "legacy", "the pour was recorded before tapline was installed"},
    {settle::flag_resolved, "resolved", "an operator settled it from quarantine"},
    {settle::flag_price_from_journal, "price_from_journal", "the tap's own amount was charged"},
    {settle::flag_resent, "resent", "it was sent again after the database had lost it"},
    {settle::flag_history_lost,
     "history_lost",
     "a restore may have lost changes of its card, keg or price, or a decision on it"},
    {settle::flag_booked_by_backend, "booked_by_backend", "the bar's backend charged it"},
    {settle::flag_booked_by_staff, "booked_by_staff", "staff booked it by hand"},
    {settle::flag_booking_differs,
     "booking_differs",
     "it was booked to another guest or keg than that of its time"},
    {settle::flag_booked_during_hold,
     "booked_during_hold",
     "it was booked during a hold, when prices or balances may have been changing"},
    {settle::flag_small_tail,
     "small_tail",
     "only the beer that ran while the valve closed overdrew the balance"},
}};

constexpr std::string_view count_unseen_sql = R"sql(
SELECT u.flags, count(*), (extract(epoch FROM min(u.settled_at)) * 1000000)::bigint,
    (extract(epoch FROM max(u.settled_at)) * 1000000)::bigint
FROM (SELECT {} AS flags, r.settled_at FROM tapline.receipt r WHERE {} OFFSET 0) u
WHERE u.flags <> 0 GROUP BY u.flags
)sql";

struct UnseenGroup {
    settle::Flags flags = 0;
    std::int64_t pours = 0;
    std::int64_t oldest_us = 0;
    std::int64_t newest_us = 0;
};

// $1 flags, $2 who, $3 settled through (microseconds) or NULL; then the receipt, if there is one
constexpr std::string_view mark_seen_sql = R"sql(
WITH marked AS (
    INSERT INTO tapline.flag_seen (journal_id, epoch, seq, flag, who)
    SELECT r.journal_id, r.epoch, r.seq, 1 << b.bit, $2::text
    FROM tapline.receipt r CROSS JOIN LATERAL (
        SELECT bit FROM generate_series(0, 30) AS bit WHERE {} & $1::int & (1 << bit) <> 0 OFFSET 0) b
    WHERE {} AND ($3::bigint IS NULL OR extract(epoch FROM r.settled_at) * 1000000 <= $3::bigint)
    ORDER BY 1, 2, 3, 4
    ON CONFLICT DO NOTHING RETURNING journal_id, epoch, seq)
SELECT count(DISTINCT (m.journal_id, m.epoch, m.seq)) FROM marked m
)sql";

// This keeps counting cheap over the years. It stays a day behind, so that it never passes a
// receipt that is still uncommitted, and stops at the last flagged receipt in case the clock is
// ahead.
constexpr std::string_view advance_watermark_sql = R"sql(
UPDATE tapline.flag_watermark SET seen_before = n.at
FROM (
    SELECT least(now() - interval '24 hours', coalesce(
        (SELECT min(r.settled_at) FROM tapline.receipt r WHERE {1} AND {0} <> 0),
        (SELECT max(r.settled_at) FROM tapline.receipt r WHERE {1}), '-infinity')) AS at OFFSET 0) n
WHERE seen_before < n.at
)sql";

}  // namespace

std::string flags_to_review_sql() {
    return fmt::format(
        "(r.flags & CASE WHEN r.flags & {} = 0 THEN {} ELSE {} END)",
        settle::flag_small_tail,
        reported_flags,
        reported_flags & ~settle::flag_overdrawn
    );
}

std::string recently_flagged_sql() {
    return fmt::format(
        "r.flags & {} <> 0 AND r.settled_at >="
        " (SELECT coalesce(max(w.seen_before), '-infinity') FROM tapline.flag_watermark w)",
        reported_flags
    );
}

std::string unseen_flags_sql() {
    return fmt::format(
        "CASE WHEN {} THEN {} & ~(SELECT coalesce(bit_or(s.flag), 0)"
        " FROM tapline.flag_seen s"
        " WHERE (s.journal_id, s.epoch, s.seq) = (r.journal_id, r.epoch, r.seq)) ELSE 0 END",
        recently_flagged_sql(),
        flags_to_review_sql()
    );
}

std::vector<std::string> flag_names(settle::Flags flags) {
    std::vector<std::string> names;
    for (const FlagInfo& info : known_flags) {
        if ((flags & info.flag) != 0) {
            names.emplace_back(info.name);
        }
    }
    return names;
}

settle::Flags parse_flag(std::string_view name) {
    const auto* const info = std::ranges::find(known_flags, name, &FlagInfo::name);
    if (info == known_flags.end()) {
        throw Error(
            ErrorKind::usage,
            "unknown_flag",
            fmt::format("there is no flag '{}'", printable(std::string(name), 40)),
            "use one of " + joined(flag_names(~0))
        );
    }
    return info->flag;
}

std::string_view flag_meaning(settle::Flags flag) noexcept {
    const auto* const info = std::ranges::find(known_flags, flag, &FlagInfo::flag);
    return info == known_flags.end() ? std::string_view() : info->meaning;
}

UnseenFlags count_unseen(pg::Session& session) {
    UnseenFlags unseen;
    for (const std::string& name : flag_names(reported_flags)) {
        unseen.by_flag.push_back({parse_flag(name), name, 0, std::nullopt});
    }
    const Scope scope(session);
    // The planner can't estimate a test of bits, and would expect nearly every receipt to match.
    session.run(
        "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off"
    );
    const std::string sql =
        fmt::format(count_unseen_sql, unseen_flags_sql(), recently_flagged_sql());
    for (const UnseenGroup& group : pg::decode_all<UnseenGroup>(session.query(sql))) {
        unseen.pours += group.pours;
        unseen.through_us = std::max(unseen.through_us, group.newest_us);
        for (FlagCount& count : unseen.by_flag) {
            if ((group.flags & count.flag) != 0) {
                count.pours += group.pours;
                count.oldest_us =
                    std::min(count.oldest_us.value_or(group.oldest_us), group.oldest_us);
            }
        }
    }
    return unseen;
}

std::int64_t mark_seen(pg::Session& session, const SeenRequest& request) {
    Scope scope(session);
    settle::begin_writing(session);
    std::string condition = recently_flagged_sql();
    pg::Params params;
    params.add(request.flags & reported_flags);
    params.add(request.who);
    params.add(request.through_us);
    if (request.receipt) {
        condition += " AND (r.journal_id, r.epoch, r.seq) = ($4::uuid, $5::bigint, $6::bigint)";
        params.add(request.receipt->journal_id);
        params.add(request.receipt->epoch);
        params.add(request.receipt->seq);
    }
    const std::int64_t marked =
        session.exec_params(fmt::format(mark_seen_sql, flags_to_review_sql(), condition), params)[0]
            .integer(0);
    session.query(fmt::format(advance_watermark_sql, unseen_flags_sql(), recently_flagged_sql()));
    scope.commit();
    return marked;
}

}  // namespace tapline::pours
