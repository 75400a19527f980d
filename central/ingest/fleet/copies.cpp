#include "central/ingest/fleet/copies.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "central/ingest/fleet/epochs.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/log.hpp"

namespace tapline::fleet {

namespace {

constexpr std::size_t uuid_version_offset = 14;
constexpr std::size_t uuid_second_half_offset = 19;
constexpr std::size_t max_device_note_bytes = 200;

/// Any one of these rules out that the journal's own device was enrolled with a wrong token.
struct CopySigns {
    bool other_hardware = false;
    bool owner_heard_since = false;  ///< tells apart machines with equal fingerprints
    bool older_image = false;
    bool owner_gone = false;
    bool newly_enrolled = false;  ///< it waits for approval, so the token wasn't another tap's

    [[nodiscard]] bool any() const {
        return other_hardware || owner_heard_since || older_image || owner_gone || newly_enrolled;
    }
};

// $1 journal, $2 the asker, $3 its fingerprint, $4 its epoch, $5 its last seq
constexpr std::string_view copy_signs_sql = R"sql(
SELECT (nullif(j.fingerprint, '') <> nullif($3::text, '')) IS TRUE,
    (j.reported_at > (SELECT max(s.since) FROM tapline.journal_side s
        WHERE s.journal_id = j.journal_id AND s.controller = $2::text)) IS TRUE,
    EXISTS (SELECT FROM tapline.cursor c
        WHERE c.journal_id = j.journal_id AND c.epoch = $4::bigint AND c.cursor > $5::bigint),
    NOT @in_service(o), a.status = 'pending'
FROM tapline.journal j
JOIN tapline.controller o ON o.name = j.controller
JOIN tapline.controller a ON a.name = $2::text
WHERE j.journal_id = $1::uuid
)sql";

// Returns no row if an operator has moved that journal to another controller.
constexpr std::string_view register_copy_sql = R"sql(
INSERT INTO tapline.journal AS j (journal_id, controller, copied_through) VALUES ($1::uuid, $2::text, $3::bigint)
ON CONFLICT (journal_id) DO UPDATE SET copied_through = greatest(j.copied_through, excluded.copied_through)
WHERE j.controller = excluded.controller RETURNING 1
)sql";

constexpr std::string_view mark_original_sql = R"sql(
WITH forgotten AS (DELETE FROM tapline.journal_side WHERE journal_id = $1::uuid AND controller = $2::text)
UPDATE tapline.journal SET copied_through = greatest(copied_through, $3::bigint) WHERE journal_id = $1::uuid
)sql";

// $1 journal, $2 its last seq. It changes nothing unless the journal is a copy or has one.
constexpr std::string_view restore_marks_sql = R"sql(
WITH related AS (
    SELECT journal_id, substr(journal_id::text, 15, 1) = '8' AS is_copy FROM tapline.journal
    WHERE (journal_id = $1::uuid OR copied_through IS NOT NULL OR substr($1::uuid::text, 15, 1) = '8')
        AND right(journal_id::text, 17) = right($1::uuid::text, 17))
UPDATE tapline.journal j SET copied_through = greatest(j.copied_through, $2::bigint) FROM related r
WHERE j.journal_id = r.journal_id AND (r.journal_id = $1::uuid OR NOT r.is_copy)
    AND EXISTS (SELECT FROM related WHERE is_copy)
)sql";

// $1 original, $2 epoch, $3 and $4 the point that the copy has as acknowledged. Returns no row if
// central lacks that point. A duplicate leaves no record, so only a contradiction counts.
constexpr std::string_view copy_start_sql = R"sql(
SELECT least(c.prunable_through, $3::bigint) FROM tapline.cursor c
WHERE c.journal_id = $1::uuid AND c.epoch = $2::bigint AND c.cursor >= $3::bigint AND coalesce(
    CASE WHEN c.cursor = $3::bigint THEN c.hash = $4::bytea END,
    (SELECT r.row_hash = $4::bytea FROM tapline.receipt r
        WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch AND r.seq = $3::bigint),
    (SELECT bool_or(q.row_hash = $4::bytea) FROM tapline.quarantine q
        WHERE q.journal_id = c.journal_id AND q.epoch = c.epoch AND q.seq = $3::bigint),
    tapline.archived_hash_prefix(c.journal_id, c.epoch, $3::bigint) = tapline.hash_prefix($4::bytea),
    true)
)sql";

struct CopyEpochs {
    std::optional<std::int64_t> unused;
    std::int64_t next = 0;
    std::int64_t granted_last_hour = 0;
};

// $1 copy, $2 the hash at its start
constexpr std::string_view copy_epochs_sql = R"sql(
SELECT max(c.epoch) FILTER (WHERE g.taken_at IS NULL AND g.start_hash = $2::bytea AND c.cursor = c.start_seq
        AND c.closed_at IS NULL),
    coalesce(max(c.epoch), 0) + 1, count(*) FILTER (WHERE g.granted_at > clock_timestamp() - interval '1 hour')
FROM tapline.cursor c LEFT JOIN tapline.epoch_grant g USING (journal_id, epoch) WHERE c.journal_id = $1::uuid
)sql";

constexpr std::string_view grant_copy_epoch_sql = R"sql(
WITH added AS (
    INSERT INTO tapline.cursor (journal_id, epoch, cursor, hash, start_seq, prunable_through)
    VALUES ($1::uuid, $2::bigint, $3::bigint, $4::bytea, $3::bigint, $5::bigint))
INSERT INTO tapline.epoch_grant (journal_id, epoch, from_epoch, parent_epoch, start_seq, start_hash, reason, controller,
    fingerprint, boot_id, granted_by)
VALUES ($1::uuid, $2::bigint, 0, 0, $3::bigint, $4::bytea, 'copy', $6::text, $7::text, $8::text, 'policy')
)sql";

/// It isn't random, so a device that loses the answer or is flashed again gets the same id.
std::string copy_id(const std::string& original, const std::string& controller) {
    const std::string digest = to_hex(sha256(original + controller));
    return fmt::format(
        "{}-{}-8{}-{}",
        digest.substr(0, 8),
        digest.substr(8, 4),
        digest.substr(12, 3),
        original.substr(uuid_second_half_offset)
    );
}

/// The acknowledged rows stay the original's, so the epoch starts after them. Returns nullopt if
/// the copy has had too many epochs.
std::optional<std::int64_t> grant_copy_epoch(
    pg::Session& session,
    const std::string& controller,
    const std::string& id,
    const wire::Hello& hello
) {
    const auto known = session.query(
        copy_start_sql,
        hello.journal_id,
        hello.epoch,
        hello.acked_through,
        settle::bytea_of(hello.acked_hash)
    );
    const Seq start = known.empty() ? 0 : hello.acked_through;
    const Seq prunable = known.empty() ? 0 : known[0].integer(0);
    const std::string hash = settle::bytea_of(start == 0 ? RowHash{} : hello.acked_hash);
    const auto epochs = pg::decode<CopyEpochs>(session.query(copy_epochs_sql, id, hash)[0]);
    if (epochs.unused || epochs.granted_last_hour >= max_grants_per_hour) {
        return epochs.unused;
    }
    session.query(
        grant_copy_epoch_sql,
        id,
        epochs.next,
        start,
        hash,
        prunable,
        controller,
        printable(hello.fingerprint, max_device_note_bytes),
        printable(hello.clock.boot_id, max_device_note_bytes)
    );
    session.exec(
        insert_event,
        controller,
        "journal_copied",
        "central",
        fmt::format("a copy of {} continues as {} after pour {}", hello.journal_id, id, start)
    );
    return epochs.next;
}

}  // namespace

std::optional<wire::NewJournal> offer_new_journal(
    pg::Session& session, const std::string& controller, const wire::Hello& hello
) {
    const auto signs = session.query(
        compat::fleet_sql(copy_signs_sql),
        hello.journal_id,
        controller,
        printable(hello.fingerprint, max_device_note_bytes),
        hello.epoch,
        hello.max_seq
    );
    if (!pg::decode<CopySigns>(signs[0]).any()) {
        return std::nullopt;
    }
    const std::string id = copy_id(hello.journal_id, controller);
    if (std::ranges::count(hello.capabilities, wire::new_journal_capability) == 0) {
        return wire::NewJournal{id};
    }
    if (session.query(register_copy_sql, id, controller, hello.max_seq).empty()) {
        return std::nullopt;
    }
    const auto epoch = grant_copy_epoch(session, controller, id, hello);
    if (!epoch) {
        return std::nullopt;
    }
    session.query(mark_original_sql, hello.journal_id, controller, hello.max_seq);
    return wire::NewJournal{id, *epoch};
}

void restore_copy_marks(pg::Session& session, const wire::Hello& hello) {
    session.query(restore_marks_sql, hello.journal_id, hello.max_seq);
}

bool is_copy_id(const std::string& journal_id) {
    return journal_id.at(uuid_version_offset) == '8';
}

}  // namespace tapline::fleet
