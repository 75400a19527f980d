#include "central/ingest/decisions/repeat.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/pours/correction.hpp"
#include "central/ingest/retention/erase.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::decisions {

namespace {

// Repeating a decision records it anew, which also ends it here. An erasure is repeated until all
// pours are back.
constexpr std::string_view end_replaced_sql = R"sql(
UPDATE tapline.decision d SET is_lost = false, failure = NULL
WHERE d.is_lost AND d.kind <> 'erasure' AND EXISTS (SELECT FROM tapline.decision n WHERE n.subject = d.subject AND n.decided_at > d.decided_at)
)sql";

// $1 whether failed ones are due now, $2 limit
constexpr std::string_view due_decisions_sql = R"sql(
SELECT d.decision_id, d.kind, d.who, d.reason, coalesce(p.name, ''), p.kind IS NOT DISTINCT FROM 'void', coalesce(p.guest_id, ''),
    coalesce(p.keg_id, ''), p.volume_ml, p.amount_cents, p.price_cents_per_liter, r.id, q.quarantine_id, q.state IS NOT DISTINCT FROM 'waiting'
FROM tapline.decision d
CROSS JOIN jsonb_to_record(d.details) AS p (name text, kind text, guest_id text, keg_id text, volume_ml bigint, amount_cents bigint,
    price_cents_per_liter bigint, journal_id uuid, seq bigint, row_hash bytea)
LEFT JOIN LATERAL (
    SELECT r.pour_id::text AS id FROM tapline.cursor c JOIN tapline.receipt r USING (journal_id, epoch)
    WHERE c.journal_id = p.journal_id AND r.seq = p.seq AND r.row_hash = p.row_hash LIMIT 1) r ON true
LEFT JOIN LATERAL (
    SELECT q.quarantine_id, q.state FROM tapline.quarantine q WHERE (q.journal_id, q.row_hash) = (p.journal_id, p.row_hash) LIMIT 1) q ON true
WHERE d.is_lost AND ($1::boolean OR (d.tried_at > now() - interval '10 minutes') IS NOT TRUE) AND CASE d.kind
    WHEN 'correction' THEN r.id IS NOT NULL
    WHEN 'write_off' THEN r.id IS NOT NULL OR q.quarantine_id IS NOT NULL
    WHEN 'erasure' THEN NOT EXISTS (SELECT FROM tapline.gap WHERE seen_at IS NULL)
    ELSE true END
ORDER BY d.decided_at LIMIT $2::bigint
)sql";

struct LostDecision {
    std::string id;
    std::string kind;
    std::string who;
    std::string reason;
    std::string name;  ///< of a device or account, or an erased guest's digest
    bool is_void = false;
    std::string guest_id;
    std::string keg_id;
    std::optional<std::int64_t> volume_ml;
    std::optional<std::int64_t> amount_cents;
    std::optional<std::int64_t> price_cents_per_liter;
    std::optional<std::string> pour_id;  ///< if its pour has been charged
    std::optional<std::int64_t> quarantine_id;
    bool is_waiting = false;
};

// $1 decision_id, here and below. A device that was enrolled since the backup isn't known yet. One
// that has enrolled again since its revocation stays.
constexpr std::string_view device_to_revoke_sql = R"sql(
WITH revoked AS (
    SELECT d.details ->> 'name' AS name FROM tapline.decision d WHERE d.decision_id = $1::uuid AND NOT EXISTS (
        SELECT FROM tapline.certificate c WHERE c.controller = d.details ->> 'name' AND c.origin = 'enrolled' AND c.created_at > d.decided_at)),
added AS (INSERT INTO tapline.controller (name, status) SELECT name, 'pending' FROM revoked ON CONFLICT DO NOTHING)
TABLE revoked
)sql";

// It ignores an enrolment that a lost revocation has followed.
constexpr std::string_view shut_out_sql = R"sql(
SELECT FROM tapline.decision d JOIN tapline.controller c ON c.name = d.details ->> 'name'
WHERE d.decision_id = $1::uuid AND c.status = 'revoked' AND NOT EXISTS (
    SELECT FROM tapline.decision r WHERE r.subject = 'revocation ' || c.name AND r.decided_at > d.decided_at AND (r.is_lost OR r.tried_at IS NOT NULL))
)sql";

// An erasure forgets its digest when the guest comes back.
constexpr std::string_view has_returned_sql = R"sql(
SELECT d.tried_at IS NOT NULL AND d.failure IS NULL
    AND NOT EXISTS (SELECT FROM tapline.erasure WHERE guest_digest = (d.details ->> 'name')::bytea)
FROM tapline.decision d WHERE d.decision_id = $1::uuid
)sql";

constexpr std::string_view remove_account_sql = R"sql(
DELETE FROM tapline.page_account a USING tapline.decision d
WHERE d.decision_id = $1::uuid AND a.name = d.details ->> 'name' AND a.created_at < d.decided_at
)sql";

constexpr std::string_view store_keg_sql = R"sql(
WITH decided AS (SELECT k.* FROM tapline.decision d, jsonb_populate_record(NULL::tapline.keg, d.details) k WHERE d.decision_id = $1::uuid),
changed AS (
    UPDATE tapline.keg k SET (beer, size_ml, removed_at, counted_ml, counted_at) = (d.beer, d.size_ml, d.removed_at, d.counted_ml, d.counted_at)
    FROM decided d WHERE (k.tap_id, k.tapped_at) = (d.tap_id, d.tapped_at) RETURNING 1)
INSERT INTO tapline.keg (tap_id, beer, size_ml, tapped_at, removed_at, counted_ml, counted_at)
SELECT tap_id, beer, size_ml, tapped_at, removed_at, counted_ml, counted_at FROM decided WHERE NOT EXISTS (TABLE changed)
)sql";

// Without one, the restore hasn't been noticed yet.
constexpr std::string_view later_gap_sql = R"sql(
SELECT FROM tapline.gap g, tapline.decision d WHERE d.decision_id = $1::uuid AND g.lost_until > d.decided_at
)sql";

// $1 the digest of a guest's key
constexpr std::string_view guest_to_erase_sql = R"sql(
SELECT id FROM (
    SELECT guest_id::text FROM tapline.receipt UNION SELECT subject_id::text FROM tapline.balance_change WHERE subject = 'guest'
    UNION SELECT unnest(ARRAY[old_guest_id::text, new_guest_id::text]) FROM tapline.card_guest_history) g (id)
WHERE tapline.guest_digest(id) = $1::text::bytea
)sql";

// $2 whether it is still lost, $3 why it failed, or ''
constexpr std::string_view note_attempt_sql = R"sql(
UPDATE tapline.decision SET is_lost = $2::boolean, failure = nullif($3::text, ''), tried_at = now() WHERE decision_id = $1::uuid
)sql";

constexpr std::string_view describe_lost_sql = R"sql(
SELECT format('%s of %s, decided %s: %s', replace(d.kind, '_', ' '),
    CASE WHEN d.details ? 'row_hash' THEN format('pour %s of %s', d.details ->> 'seq', coalesce(j.controller, 'a new device'))
        WHEN d.kind = 'erasure' THEN 'a guest' ELSE coalesce(d.details ->> 'name', 'tap ' || (d.details ->> 'tap_id')) END,
    to_char(d.decided_at, 'YYYY-MM-DD HH24:MI'), coalesce(d.failure,
        CASE d.kind WHEN 'erasure' THEN 'it is repeated once the gap is closed' ELSE 'it is repeated once its pour is back and charged' END))
FROM tapline.decision d LEFT JOIN tapline.journal j ON j.journal_id = (d.details ->> 'journal_id')::uuid
WHERE d.is_lost ORDER BY d.failure IS NULL, d.decided_at LIMIT 100
)sql";

std::string find_erased_guest(pg::Session& session, const std::string& digest) {
    const auto found = pg::first_column(session.query(guest_to_erase_sql, digest));
    if (found.empty()) {
        throw Error(
            ErrorKind::data, "unknown_guest", "it had been moved to a guest who is erased", ""
        );
    }
    return found.front();
}

/// A written-off pour that has been charged meanwhile is amended to cost nothing.
void correct_again(pg::Session& session, const LostDecision& lost) {
    pours::CorrectionRequest request;
    request.id = lost.pour_id.value();
    request.who = lost.who;
    request.reason = lost.reason;
    if (lost.is_void) {
        request.kind = pours::CorrectionKind::void_pour;
    } else {
        request.guest = lost.name.empty() ? lost.guest_id : find_erased_guest(session, lost.name);
        request.keg_id = lost.kind == "write_off" ? "" : lost.keg_id;
        request.volume_ml = lost.volume_ml;
        request.amount_cents = lost.amount_cents.value_or(0);
        request.price_cents_per_liter = lost.price_cents_per_liter;
    }
    pours::apply_correction(pours::Store(session), request);
}

void write_off_again(pg::Session& session, const LostDecision& lost) {
    // Without a keg, nothing was deducted the first time.
    const std::int64_t volume_ml = lost.keg_id.empty() ? 0 : lost.volume_ml.value_or(0);
    const auto write_off = [&](const std::string& keg_id) {
        settle::write_off_quarantined(
            session,
            lost.quarantine_id.value(),
            {lost.who, lost.reason},
            {.volume_ml = volume_ml, .keg_id = keg_id}
        );
    };
    try {
        write_off(lost.keg_id);
    } catch (const Error& error) {
        if (error.code() != "unknown_keg") {
            throw;
        }
        write_off("");  // The keg was entered again with a new key, so its tap must tell.
    }
}

/// The restore has lost the new key, and accepting an unknown one could let the revoked key in.
void require_enrolment(pg::Session& session, const LostDecision& lost) {
    if (!session.query(shut_out_sql, lost.id).empty()) {
        throw Error(
            ErrorKind::refused,
            "revoked",
            fmt::format(
                "{0} had enrolled again after its revocation. Give it a new token with "
                "`tapline-central devices enroll {0}`",
                lost.name
            ),
            ""
        );
    }
}

/// Returns whether taps may still resend pours of the guest.
bool erase_again(pg::Session& session, const LostDecision& lost) {
    if (session.boolean(has_returned_sql, lost.id)) {
        return false;
    }
    const bool may_resend = session.query(later_gap_sql, lost.id).empty() ||
                            !settle::list_unheard_journals(session).empty() ||
                            std::ranges::any_of(
                                settle::list_gaps(session, settle::GapFilter::all),
                                [](const auto& gap) { return gap.outstanding_rows > 0; }
                            );
    for (const std::string& guest_id :
         pg::first_column(session.query(guest_to_erase_sql, lost.name))) {
        retention::erase_guest(session, {guest_id, {}, {lost.who, lost.reason}});
    }
    return may_resend;
}

/// Returns whether it has to be repeated once more. Each kind is safe to repeat.
bool repeat_decision(pg::Session& session, const LostDecision& lost) {
    if (lost.pour_id) {
        correct_again(session, lost);
    } else if (lost.is_waiting) {
        write_off_again(session, lost);
    } else if (lost.kind == "revocation") {
        if (!session.query(device_to_revoke_sql, lost.id).empty()) {
            fleet::revoke(session, lost.name, lost.reason, lost.who);
        }
    } else if (lost.kind == "enrolment") {
        require_enrolment(session, lost);
    } else if (lost.kind == "account_removal") {
        session.query(remove_account_sql, lost.id);
    } else if (lost.kind == "keg") {
        session.query(store_keg_sql, lost.id);
    }
    return lost.kind == "erasure" && erase_again(session, lost);
}

}  // namespace

std::int64_t repeat_lost_decisions(pg::Session& session, Retry retry) {
    if (!session.boolean("SELECT EXISTS (SELECT FROM tapline.decision WHERE is_lost)")) {
        return 0;
    }
    session.run(end_replaced_sql);
    std::int64_t repeated = 0;
    for (const auto& lost : pg::decode_all<LostDecision>(
             session.query(due_decisions_sql, retry == Retry::now, max_repeated)
         )) {
        try {
            session.query(note_attempt_sql, lost.id, repeat_decision(session, lost), "");
            ++repeated;
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::unreachable || error.code() == "hold") {
                throw;
            }
            session.query(note_attempt_sql, lost.id, true, printable(error.what(), 300));
        }
    }
    return repeated;
}

std::vector<std::string> describe_lost_decisions(pg::Session& session) {
    return pg::first_column(session.run(describe_lost_sql));
}

}  // namespace tapline::decisions
