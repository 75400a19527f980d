#include "central/ingest/settle/missing_receipts.hpp"

#include <algorithm>
#include <chrono>
#include <set>

#include "central/ingest/settle/booking/booked_pours.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/rows.hpp"
#include "central/ingest/settle/times/batch_times.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

/// Returns indexes in batch.rows.
std::vector<std::size_t> unrecorded_rows(
    pg::Session& session, const wire::Batch& batch, Seq cursor
) {
    std::set<Seq> recorded;
    for (const auto row : session.exec(
             sql::find_hashes, batch.journal_id, batch.epoch, batch.first_seq, batch.last_seq
         )) {
        recorded.insert(row.integer(0));
    }
    std::vector<std::size_t> indexes;
    for (std::size_t i = 0; i < batch.rows.size() && batch.rows[i].seq <= cursor; ++i) {
        if (!recorded.contains(batch.rows[i].seq)) {
            indexes.push_back(i);
        }
    }
    return indexes;
}

}  // namespace

bool lacks_records(pg::Session& session, const wire::Batch& batch, Seq cursor) {
    return !unrecorded_rows(session, batch, cursor).empty();
}

MissingRecords store_missing_receipts(
    pg::Session& session, const wire::Batch& batch, Seq cursor, const DecideOptions& options
) {
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    const auto prepared = prepare("", batch, now.count());
    if (!prepared) {
        return {};
    }
    const auto times = narrow_batch_times(session, *prepared, 0);
    std::vector<SettleRow> rows;
    for (const std::size_t i : unrecorded_rows(session, batch, cursor)) {
        const PreparedRow& own = prepared->rows[i];
        SettleRow& row = rows.emplace_back();
        row.journal_id = &batch.journal_id;
        row.epoch = batch.epoch;
        row.revision = &batch.revision;
        row.raw = &batch.rows[i];
        row.hash = &own.hash;
        row.pour = &own.pour;
        row.time = times.empty() ? &own.time : &times[i];
        // Staff may have collected the money since.
        row.hold_back = Rejection{
            "legacy_unpaid", "the backend refused this pour, so nobody was charged for it"};
    }
    if (rows.empty()) {
        return {};
    }
    // A row that the bar doesn't have was archived or deleted, and must not be charged again.
    const std::vector<Facts> facts = find_facts(session, rows).facts;
    std::vector<SettleRow> booked;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (facts[i].existing && is_same_pour(rows[i], *facts[i].existing)) {
            booked.push_back(rows[i]);
        }
    }
    settle_rows(session, booked, options);
    const auto is_receipt = [](const SettleRow& row) {
        return std::holds_alternative<Charge>(*row.decision);
    };
    return {std::ranges::count_if(booked, is_receipt), keep_rows(session, booked)};
}

}  // namespace tapline::settle
