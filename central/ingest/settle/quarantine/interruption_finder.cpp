#include "central/ingest/settle/quarantine/interruption_finder.hpp"

#include <algorithm>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/booking/authorisations.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "common/card_uid.hpp"

namespace tapline::settle {

namespace {

/// A tap reports every second while beer flows, and writes its row soon after the last report.
constexpr std::int64_t row_is_due_us = 60'000'000;

// The role of `serve` may not be allowed to decide. A retry then ends the wait.
constexpr std::string_view waiting_interruptions_sql = R"sql(
SELECT quarantine_id FROM tapline.quarantine
WHERE state = 'waiting' AND epoch = 0 AND quarantine_id > $1::bigint AND has_table_privilege('tapline.quarantine', 'DELETE')
ORDER BY 1 LIMIT $2::bigint
)sql";

/// The columns of the section `unfinished taps`.
struct UnfinishedTap {
    std::int64_t tap_id = 0;
    std::string journal_id;
    std::string card_uid;
    std::int64_t since_us = 0;
    std::int64_t empty_at_us = 0;
    std::optional<std::int64_t> booked_us;
};

/// Returns false if a flow is too recent to tell.
bool quarantine_flows(
    pg::Session& session,
    const UnfinishedTap& tap,
    const std::vector<ReportedFlow>& flows,
    const std::vector<ReportedFlow>& recent
) {
    bool is_complete = true;
    for (const ReportedFlow& flow : flows) {
        // Other flows may be of pours that the bar has since deleted.
        if (flow.tap_id != tap.tap_id || flow.card != normalised_card(tap.card_uid) ||
            flow.reported_us < tap.since_us ||
            flow.reported_us > tap.booked_us.value_or(INT64_MAX)) {
            continue;
        }
        if (std::ranges::count(recent, flow.client_tx_id, &ReportedFlow::client_tx_id) > 0) {
            is_complete = false;
        } else {
            quarantine_interrupted(session, tap.journal_id, flow);
        }
    }
    return is_complete;
}

}  // namespace

void InterruptionFinder::run(pg::Session& session) {
    try {
        find_new(session);
        close_paid(session);
    } catch (const Error& error) {
        // A hold has begun, or a person has decided first.
        if (error.code() != "hold" && error.code() != "decided" && error.code() != "dismissed") {
            throw;
        }
    }
}

void InterruptionFinder::find_new(pg::Session& session) {
    pg::Transaction transaction(session);
    begin_writing(session, "2s");
    const bar::Rules& rules = *bar::use_rules(session).rules;
    if (rules.unfinished_taps.empty()) {
        return;
    }
    auto taps = pg::decode_all<UnfinishedTap>(
        bar::ask(session, rules.unfinished_taps, pg::column_count<UnfinishedTap>)
    );
    std::set<std::int64_t> examined;
    std::erase_if(taps, [&](const UnfinishedTap& tap) {
        const bool is_examined = tap.booked_us && examined_bookings_us_.contains(*tap.booked_us);
        if (is_examined) {
            examined.insert(*tap.booked_us);
        }
        return is_examined;
    });
    FlowQuery all;
    FlowQuery last_minute;
    for (const UnfinishedTap& tap : taps) {
        all.add(tap.tap_id, tap.since_us);
        last_minute.add(tap.tap_id, tap.empty_at_us - row_is_due_us);
    }
    const auto flows = all.run(session, rules);
    const auto recent = flows.empty() ? flows : last_minute.run(session, rules);
    for (const UnfinishedTap& tap : taps) {
        if (quarantine_flows(session, tap, flows, recent) && tap.booked_us) {
            examined.insert(*tap.booked_us);
        }
    }
    transaction.commit();
    examined_bookings_us_ = std::move(examined);
}

void InterruptionFinder::close_paid(pg::Session& session) {
    const OperatorWord word{"tapline", "staff booked it, or the tap's row arrived"};
    const pg::Result ids = session.query(
        waiting_interruptions_sql, std::exchange(examined_id_, 0), max_examined_interruptions
    );
    for (const pg::Row row : ids) {
        examined_id_ = ids.rows() == max_examined_interruptions ? row.integer(0) : 0;
        pg::Transaction transaction(session);
        const WaitingRow item = lock_waiting_row(session, row.integer(0));
        const MoveResult result = retry_locked_row(session, item, word).result;
        if (result.outcome != "waiting") {
            record_decision(session, item, "retry", word, result);
            transaction.commit();
        }
    }
}

}  // namespace tapline::settle
