#include "central/ingest/settle/parts.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "central/ingest/settle/recovery/ack_evidence.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ingest/settle/shape_gate.hpp"
#include "common/one_line.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::settle {

namespace {

using JournalKey = std::pair<std::string, std::int64_t>;

std::map<JournalKey, Cursor> decode_cursors(const pg::Result& locked) {
    std::map<JournalKey, Cursor> cursors;
    for (const auto row : locked) {
        JournalKey key;
        Cursor cursor;
        pg::Bytes hash;
        pg::decode_into(
            row,
            key.first,
            key.second,
            cursor.controller,
            cursor.cursor,
            hash,
            cursor.prunable_through,
            cursor.last_release,
            cursor.contested,
            cursor.closed,
            cursor.many_epochs,
            cursor.copied_through
        );
        cursor.hash = stored_hash(hash.value);
        cursors[std::move(key)] = std::move(cursor);
    }
    return cursors;
}

void add_released(pg::Session& session, const Part& part, wire::Ack& ack) {
    const auto& batch = part.batch->batch;
    if (part.cursor.last_release <= batch.released_through) {
        return;
    }
    ack.released = read_releases(session, batch.journal_id, batch.epoch, batch.released_through);
}

/// Rows settled earlier: an agent that lost our answer asks what became of them.
void add_quarantined(pg::Session& session, const Part& part, wire::Ack& ack) {
    const auto& batch = part.batch->batch;
    ack.quarantined = pg::decode_all<wire::Quarantined>(session.exec(
        sql::find_quarantined,
        batch.journal_id,
        batch.epoch,
        batch.first_seq,
        batch.rows[part.first - 1].seq
    ));
    for (wire::Quarantined& row : ack.quarantined) {
        row.detail = without_row_values(row.detail);
    }
}

/// A batch that ends behind the cursor is acked only if its last row is known to be the one that
/// was settled or kept: the chain ties all rows before it to that one. A row that was a duplicate
/// left no trace, so the agent compares chains with a hello then.
std::optional<wire::Problem> check_behind(
    pg::Session& session, const Prepared& prepared, Seq cursor
) {
    const auto& batch = prepared.batch;
    std::map<Seq, std::string> kept;
    for (const auto row : session.exec(
             sql::find_hashes, batch.journal_id, batch.epoch, batch.first_seq, batch.last_seq
         )) {
        kept[row.integer(0)] = row.bytes(1);
    }
    for (std::size_t i = 0; i < batch.rows.size(); ++i) {
        const auto& hash = prepared.rows[i].hash;
        const auto found = kept.find(batch.rows[i].seq);
        if (found != kept.end() && found->second != hash_bytes(hash)) {
            return problems::fork(batch.rows[i].seq);
        }
    }
    return kept.contains(batch.last_seq) ? std::nullopt : std::optional(problems::gap(cursor + 1));
}

/// A batch reveals a gap if it starts past the cursor, or says that later rows were acknowledged.
void look_for_gap(pg::Session& session, const Part& part) {
    const auto& batch = part.batch->batch;
    const AckClaim claim{batch.journal_id, batch.epoch, batch.first_seq - 1, batch.acked_before};
    if (part.cursor.controller == part.batch->controller &&
        std::max(claim.acked_through, claim.acked_before) > part.cursor.cursor) {
        notice_gap(session, claim);
    }
}

}  // namespace

std::optional<std::string> begin_settling(pg::Session& session, const GroupOptions& options) {
    const auto lock_timeout = fmt::format("{}ms", options.lock_timeout.count());
    const auto begun = session.exec(sql::begin, lock_timeout);
    test_stop_at("settle.begin");
    auto reason = begun[0].optional_text(1);
    if (!begun[0].boolean(0) && !reason) {
        reason = "central is being changed";
    }
    if (reason) {
        // A change may replace the rules without altering a table.
        bar::forget_rules();
    }
    return reason;
}

PlacementQuery queue_placement(pg::Session& session, const std::vector<const Prepared*>& batches) {
    pg::ArrayBuilder journals, epochs, revisions;
    for (const auto* batch : batches) {
        journals.plain(batch->batch.journal_id);
        epochs.integer(batch->batch.epoch);
        revisions.text(batch->batch.revision);
    }
    const std::int64_t version = wire::protocol_version;
    PlacementQuery query;
    query.cursors = pg::enqueue(session, sql::lock_cursors, journals, epochs);
    query.shapes = pg::enqueue(session, sql::find_shapes, journals, revisions, version, epochs);
    return query;
}

std::vector<Part> place_batches(
    pg::Session& session, const std::vector<const Prepared*>& batches, const PlacementQuery& query
) {
    const auto cursors = decode_cursors(query.cursors.get());
    std::vector<Part> parts;
    parts.reserve(batches.size());
    for (const auto* batch : batches) {
        Part& part = parts.emplace_back();
        part.batch = batch;
        const auto found = cursors.find({batch->batch.journal_id, batch->batch.epoch});
        std::optional<Cursor> cursor;
        if (found != cursors.end()) {
            cursor = found->second;
            part.cursor = found->second;
            look_for_gap(session, part);
        }
        auto placed = position(*batch, cursor);
        if (!placed) {
            part.refused = std::move(placed.error());
        } else {
            part.first = *placed;
            if (batch->batch.last_seq < part.cursor.cursor) {
                part.refused = check_behind(session, *batch, part.cursor.cursor);
            }
        }
    }
    judge_shapes(query.shapes.get(), parts);
    return parts;
}

SettleRow row_of(const Part& part, std::size_t index) {
    const Prepared& batch = *part.batch;
    SettleRow row;
    row.many_epochs = part.cursor.many_epochs;
    row.journal_id = &batch.batch.journal_id;
    row.epoch = batch.batch.epoch;
    row.revision = &batch.batch.revision;
    row.raw = &batch.batch.rows[index];
    row.maybe_copied = row.raw->seq <= part.cursor.copied_through;
    row.hash = &batch.rows[index].hash;
    row.pour = part.kept ? &*part.kept : &batch.rows[index].pour;
    row.time = part.times.empty() ? &batch.rows[index].time : &part.times[index];
    return row;
}

void move_cursors(pg::Session& session, const std::vector<Move>& moves) {
    if (moves.empty()) {
        return;
    }
    pg::ArrayBuilder journals, epochs, cursors, hashes, revisions;
    for (const auto& move : moves) {
        const auto& batch = move.batch->batch;
        journals.plain(batch.journal_id);
        epochs.integer(batch.epoch);
        cursors.integer(batch.rows[move.last].seq);
        hashes.bytes(hash_bytes(move.batch->rows[move.last].hash));
        revisions.text(batch.revision);
    }
    session.exec(sql::move_cursors, journals, epochs, cursors, hashes, revisions);
}

wire::Ack ack_of(pg::Session& session, const Part& part) {
    wire::Ack ack;
    ack.acked_through = std::max(part.cursor.cursor, part.batch->batch.last_seq);
    ack.prunable_through = part.cursor.prunable_through;
    if (part.first > 0) {
        add_quarantined(session, part, ack);
    }
    add_released(session, part, ack);
    return ack;
}

void commit_settling(pg::Transaction& transaction) {
    test_stop_at("settle.commit");
    transaction.commit();
    test_stop_at("settle.committed");
}

}  // namespace tapline::settle
