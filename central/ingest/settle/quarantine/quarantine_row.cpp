#include "central/ingest/settle/quarantine/quarantine_row.hpp"

#include <fmt/format.h>

#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "central/ingest/settle/quarantine/repair.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr const char* decision_lock_timeout = "2s";

constexpr pg::Statement select_waiting_row{"quar_waiting", R"sql(
SELECT q.journal_id, q.epoch, q.row_hash, q.revision, q.raw, q.code, q.time_quality,
    (extract(epoch FROM q.recorded_at) * 1000000)::bigint, (extract(epoch FROM q.corrected_at) * 1000000)::bigint,
    (extract(epoch FROM q.earliest_at) * 1000000)::bigint, (extract(epoch FROM q.latest_at) * 1000000)::bigint,
    (extract(epoch FROM q.created_at) * 1000000)::bigint,
    (q.recorded_at < (SELECT j.created_at FROM tapline.journal j WHERE j.journal_id = q.journal_id)) IS TRUE
FROM tapline.quarantine q
WHERE q.quarantine_id = $1::bigint AND q.state = 'waiting'
)sql"};

constexpr pg::Statement lock_quarantine_row{
    "quar_lock", "SELECT FROM tapline.quarantine WHERE quarantine_id = $1::bigint FOR UPDATE"};

constexpr pg::Statement set_dismissed{
    "quar_dismiss",
    "UPDATE tapline.quarantine SET state = 'dismissed' WHERE quarantine_id = $1::bigint"};

constexpr pg::Statement log_decision{
    "quar_log",
    "INSERT INTO tapline.quarantine_decision (quarantine_id, journal_id, epoch, seq, row_hash, raw,"
    " code, action, who, reason, outcome, pour_id)"
    " VALUES ($1::bigint, $2::uuid, $3::bigint, $4::bigint, $5::bytea, $6::bytea, $7::text,"
    " $8::text, $9::text, $10::text, $11::text, $12)"};

// The journal's row lock orders the releases of a journal: an id is visible only after all below
// it.
constexpr pg::Statement add_release{
    "quar_release",
    "WITH next AS (UPDATE tapline.journal SET last_release = last_release + 1"
    "  WHERE journal_id = $1::uuid RETURNING journal_id, last_release)"
    " INSERT INTO tapline.release (journal_id, id, epoch, seq, outcome)"
    " SELECT n.journal_id, n.last_release, $2::bigint, $3::bigint, $4::text FROM next n"};

}  // namespace

std::optional<WaitingRow> find_waiting_row(pg::Session& session, std::int64_t id) {
    const auto rows = session.exec(select_waiting_row, id);
    if (rows.empty()) {
        return std::nullopt;
    }
    WaitingRow item;
    PourTime& time = item.time;
    pg::Bytes hash;
    std::string_view quality;
    pg::decode_into(
        rows[0],
        item.journal_id,
        item.epoch,
        hash,
        item.revision,
        item.raw_bytes,
        item.code,
        quality,
        time.recorded_us,
        time.corrected_us,
        time.earliest_us,
        time.latest_us,
        item.received_us,
        item.predates_first_contact
    );
    item.id = id;
    item.hash = stored_hash(hash.value);
    item.raw = wire::decode_row(item.raw_bytes.value);
    time.quality = time_quality(quality);
    time.poured_us = time.corrected_us.value_or(item.received_us);
    // A doubt must outlast the loss of its interval, or a retry would guess.
    if (!time.latest_us && (!time.assignment_us() || item.code == assignment_uncertain_code)) {
        time.latest_us = item.received_us;
    }
    return item;
}

WaitingRow lock_waiting_row(pg::Session& session, std::int64_t id) {
    begin_writing(session, decision_lock_timeout);
    if (session.exec(lock_quarantine_row, id).empty()) {
        throw_not_waiting(session, id);
    }
    auto item = find_waiting_row(session, id);
    if (!item) {
        throw Error(
            ErrorKind::refused,
            "dismissed",
            fmt::format("pour {} was dismissed or written off", id),
            "`tapline-central quarantine show` shows by whom and why"
        );
    }
    return std::move(*item);
}

CheckedPour repaired_pour(const WaitingRow& item, Override instead) {
    instead.new_id = instead.new_id || item.code == "conflict";
    RawPour scratch;
    return repair(translated(item.revision, item.raw, scratch), item.hash, instead);
}

SettleRow settle_row_of(const WaitingRow& item, const CheckedPour& pour, const PourTime& time) {
    SettleRow row;
    row.journal_id = &item.journal_id;
    row.epoch = item.epoch;
    row.revision = &item.revision;
    row.raw = &item.raw;
    row.hash = &item.hash;
    row.pour = &pour;
    row.time = &time;
    return row;
}

void mark_dismissed(pg::Session& session, const WaitingRow& item) {
    session.exec(set_dismissed, item.id);
}

void record_decision(
    pg::Session& session,
    const WaitingRow& item,
    const std::string& action,
    const OperatorWord& word,
    const MoveResult& result
) {
    std::optional<std::string> pour_id;
    if (!result.pour_id.empty()) {
        pour_id = result.pour_id;
    }
    session.exec(
        log_decision,
        item.id,
        item.journal_id,
        item.epoch,
        item.raw.seq,
        bytea_of(item.hash),
        "\\x" + hex_of(item.raw_bytes.value),
        item.code,
        action,
        word.who,
        word.reason,
        result.outcome,
        pour_id
    );
}

void release_to_journal(pg::Session& session, const WaitingRow& item, const std::string& outcome) {
    session.exec(add_release, item.journal_id, item.epoch, item.raw.seq, outcome);
}

}  // namespace tapline::settle
