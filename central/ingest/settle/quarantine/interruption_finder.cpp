#include "central/ingest/settle/quarantine/interruption_finder.hpp"

#include <algorithm>
#include <map>
#include <tuple>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/booking/authorisations.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "common/card_uid.hpp"

namespace tapline::settle {

namespace {

/// Runs that are further apart had an outage of central or its database between them.
constexpr std::int64_t longest_pause_us = 150'000'000;
/// An agent waits about as long as an outage has lasted before it tries again, up to this time.
constexpr std::int64_t longest_backoff_us = 360'000'000;
constexpr std::int64_t max_closed_interruptions = 1'000;

constexpr std::string_view last_hello_sql =
    "SELECT (extract(epoch FROM coalesce(max(reported_at), now())) * 1000000)::bigint FROM "
    "tapline.journal";

// $1 journals, $2 the default heartbeat, $3 missed hellos, $4 seconds of grace
constexpr std::string_view journal_states_sql = R"sql(
SELECT j.journal_id, @gone(j),
    j.reported_at < now() - make_interval(secs => $3::int * greatest(j.heartbeat_s, $2::int) + $4::int),
    (extract(epoch FROM j.reported_at) * 1000000)::bigint,
    CASE WHEN c.status = 'retired' THEN (extract(epoch FROM c.status_at) * 1000000)::bigint END
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
WHERE j.journal_id = ANY ($1::uuid[]) AND j.reported_at IS NOT NULL
)sql";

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

struct JournalState {
    std::string journal_id;
    bool is_gone = false;
    bool is_silent = false;
    std::int64_t reported_us = 0;
    std::optional<std::int64_t> retired_us;  ///< its device
};

/// A pending row or a booking by hand, with what all journals of its tap may still send.
struct OpenEnd {
    UnfinishedTap tap;  ///< with the journal that has reported last
    std::int64_t reported_us = 0;
    std::optional<std::int64_t> empty_at_us{};  ///< nullopt if none of them is in contact
    bool has_silent_journal = false;

    [[nodiscard]] bool covers(const ReportedFlow& flow) const {
        // Other flows may be of pours that the bar has since deleted.
        return flow.tap_id == tap.tap_id && flow.card == normalised_card(tap.card_uid) &&
               flow.reported_us >= tap.since_us &&
               flow.reported_us <= tap.booked_us.value_or(INT64_MAX);
    }

    /// Whether no row is expected any more. Just after an outage, a silent device probably has the
    /// row of a session that isn't known to have been cut off.
    [[nodiscard]] bool is_overdue(const ReportedFlow& flow, std::int64_t now_us, bool after_outage)
        const {
        const bool was_cut_off = flow.volume_ml > 0 && !flow.finished;
        return flow.last_report_us + row_is_due_us <= empty_at_us.value_or(now_us) &&
               (was_cut_off || !has_silent_journal || !after_outage);
    }
};

std::vector<OpenEnd> read_open_ends(pg::Session& session, const bar::Rules& rules) {
    const auto taps = pg::decode_all<UnfinishedTap>(
        bar::ask(session, rules.unfinished_taps, pg::column_count<UnfinishedTap>)
    );
    if (taps.empty()) {
        return {};
    }
    const std::string ids = pg::array_literal(taps, &UnfinishedTap::journal_id);
    std::map<std::string, JournalState> journals;
    for (const pg::Row row : session.query(
             compat::fleet_sql(journal_states_sql),
             ids,
             compat::default_heartbeat_s,
             compat::missed_hellos,
             compat::short_grace_s
         )) {
        journals[std::string(row.text(0))] = pg::decode<JournalState>(row);
    }
    std::map<std::tuple<std::int64_t, std::string, std::int64_t>, OpenEnd> by_authorisation;
    for (const UnfinishedTap& tap : taps) {
        const auto found = journals.find(tap.journal_id);
        if (found == journals.end() ||
            tap.since_us > found->second.retired_us.value_or(INT64_MAX)) {
            continue;
        }
        const JournalState& journal = found->second;
        OpenEnd& end = by_authorisation[{tap.tap_id, tap.card_uid, tap.since_us}];
        if (journal.reported_us > end.reported_us) {
            end.tap = tap;
            end.reported_us = journal.reported_us;
        }
        if (!journal.is_gone && !journal.is_silent) {
            end.empty_at_us = std::min(end.empty_at_us.value_or(INT64_MAX), tap.empty_at_us);
        }
        end.has_silent_journal = end.has_silent_journal || (journal.is_silent && !journal.is_gone);
    }
    std::vector<OpenEnd> ends;
    ends.reserve(by_authorisation.size());
    for (auto& [key, end] : by_authorisation) {
        ends.push_back(std::move(end));
    }
    return ends;
}

}  // namespace

void InterruptionFinder::notice_outage(pg::Session& session) {
    const std::int64_t last_us = now_us_ > 0 ? now_us_ : session.integer(last_hello_sql);
    now_us_ = session.integer("SELECT (extract(epoch FROM now()) * 1000000)::bigint");
    if (now_us_ - last_us > longest_pause_us) {
        devices_are_back_us_ = now_us_ + std::min(now_us_ - last_us, longest_backoff_us);
    }
}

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
    notice_outage(session);
    auto ends = read_open_ends(session, rules);
    std::set<std::int64_t> examined;
    std::erase_if(ends, [&](const OpenEnd& end) {
        const auto booked_us = end.tap.booked_us;
        const bool is_examined = booked_us && examined_bookings_us_.contains(*booked_us);
        if (is_examined) {
            examined.insert(*booked_us);
        }
        // A journal that hasn't been empty since may hold any of its flows.
        return is_examined || end.empty_at_us.value_or(INT64_MAX) < end.tap.since_us;
    });
    FlowQuery query;
    for (const OpenEnd& end : ends) {
        query.add(end.tap.tap_id, end.tap.since_us);
    }
    const auto flows = query.run(session, rules);
    for (const OpenEnd& end : ends) {
        const UnfinishedTap& tap = end.tap;
        std::vector<ReportedFlow> own;
        std::ranges::copy_if(flows, std::back_inserter(own), [&end](const ReportedFlow& flow) {
            return end.covers(flow);
        });
        if (own.empty() && !tap.booked_us && !end.empty_at_us) {
            own.push_back(unreported_flow(tap.tap_id, normalised_card(tap.card_uid), tap.since_us));
        }
        bool is_complete = true;
        for (const ReportedFlow& flow : own) {
            if (end.is_overdue(flow, now_us_, now_us_ < devices_are_back_us_)) {
                quarantine_interrupted(session, tap.journal_id, flow);
            } else {
                is_complete = false;
            }
        }
        if (is_complete && tap.booked_us) {
            examined.insert(*tap.booked_us);
        }
    }
    transaction.commit();
    examined_bookings_us_ = std::move(examined);
}

void InterruptionFinder::close_paid(pg::Session& session) {
    const OperatorWord word{"tapline", "it was booked, arrived, or ended without beer"};
    const pg::Result ids = session.query(
        waiting_interruptions_sql, std::exchange(examined_id_, 0), max_closed_interruptions
    );
    std::int64_t waiting = 0;
    for (const pg::Row row : ids) {
        pg::Transaction transaction(session);
        const WaitingRow item = lock_waiting_row(session, row.integer(0));
        const MoveResult result = retry_locked_row(session, item, word).result;
        if (result.outcome != "waiting") {
            record_decision(session, item, "retry", word, result);
            transaction.commit();
        } else if (++waiting == max_examined_interruptions) {
            examined_id_ = item.id;
            return;
        }
    }
}

}  // namespace tapline::settle
