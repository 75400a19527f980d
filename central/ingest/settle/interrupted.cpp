#include "central/ingest/settle/interrupted.hpp"

#include <chrono>

#include <fmt/format.h>

#include "central/ingest/settle/rows.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

/// The journal's shape in which the row is written.
constexpr const char* interrupted_revision = "j0001";
/// Nobody has decided on a younger pour, so live pours cost no query.
constexpr std::chrono::seconds earliest_waiver{30};

constexpr pg::Statement find_waived_ids{"settle_waived_ids", R"sql(
SELECT client_tx_id FROM tapline.quarantine WHERE client_tx_id = ANY ($1::text[]) AND epoch = 0 AND state = 'dismissed'
)sql"};

// $1 journal, $2 when it was booked, $3 when the interrupted pour began
constexpr std::string_view other_pours_sql = R"sql(
SELECT NOT EXISTS (SELECT FROM tapline.journal WHERE journal_id = $1::uuid AND depth = 0 AND reported_at > to_timestamp($2::bigint / 1e6))
    OR EXISTS (SELECT FROM tapline.quarantine
        WHERE journal_id = $1::uuid AND state = 'waiting' AND epoch > 0 AND created_at > to_timestamp($3::bigint / 1e6))
)sql";

/// Several centrals must give the pour the same place.
Seq seq_of(const RowHash& hash) {
    Seq seq = 0;
    for (std::size_t i = 0; i < 6; ++i) {
        seq = seq * 256 + static_cast<Seq>(hash.at(i));
    }
    return seq + 1;
}

RawPour row_of_flow(const ReportedFlow& flow, const RowHash& hash) {
    RawPour raw{seq_of(hash), {}};
    raw.columns.push_back({"card_uid", Text{flow.card}});
    raw.columns.push_back({"client_tx_id", Text{flow.client_tx_id}});
    if (!flow.short_id.empty()) {
        raw.columns.push_back({"short_id", Text{flow.short_id}});
    }
    raw.columns.push_back({"tap_id", flow.tap_id});
    raw.columns.push_back({"volume_ml", flow.volume_ml});
    return raw;
}

}  // namespace

Rejection interruption_of(const CleanPour& pour) {
    return {
        std::string(interrupted_code),
        fmt::format(
            "tap {} reported {} ml, but never recorded the pour", pour.tap_id, pour.volume_ml
        )};
}

void quarantine_interrupted(
    pg::Session& session, const std::string& journal_id, const ReportedFlow& flow
) {
    // Without an id, the tap's row couldn't be recognised if it came after all.
    if (flow.client_tx_id.empty() ||
        !session.query("SELECT FROM tapline.quarantine WHERE client_tx_id = $1", flow.client_tx_id)
             .empty()) {
        return;
    }
    const RowHash hash = sha256("interrupted " + flow.client_tx_id);
    const RawPour raw = row_of_flow(flow, hash);
    const auto pour = check_pour(raw);
    const std::int64_t at_us = flow.reported_us;
    const PourTime time{at_us, at_us, TimeQuality::exact, at_us, at_us, at_us};
    const std::string revision = interrupted_revision;
    SettleRow row;
    row.journal_id = &journal_id;
    row.epoch = interrupted_epoch;
    row.revision = &revision;
    row.raw = &raw;
    row.hash = &hash;
    row.pour = &pour;
    row.time = &time;
    CleanPour reported;
    reported.tap_id = flow.tap_id;
    reported.volume_ml = flow.volume_ml;
    row.decision = interruption_of(reported);
    if (keep_rows(session, {row}) > 0) {
        spdlog::warn(
            "settle: a pour of {} ml on tap {} was interrupted", flow.volume_ml, flow.tap_id
        );
    }
}

bool may_be_booked_for_other(
    pg::Session& session, const SettleRow& interrupted, std::int64_t booked_us
) {
    const pg::Result answer = session.query(
        other_pours_sql, *interrupted.journal_id, booked_us, interrupted.time->poured_us
    );
    return answer[0].boolean(0);
}

pg::Pending queue_waived_ids(pg::Session& session, const std::vector<SettleRow>& rows) {
    const std::chrono::microseconds late_before =
        system_clock().now_utc().time_since_epoch() - earliest_waiver;
    pg::ArrayBuilder ids;
    for (const SettleRow& row : rows) {
        const auto* pour = std::get_if<CleanPour>(row.pour);
        if (pour != nullptr && row.time->assignment_us() < late_before.count()) {
            ids.text(pour->client_tx_id);
        }
    }
    return ids.empty() ? pg::Pending() : pg::enqueue(session, find_waived_ids, ids);
}

void decide_waived_rows(const pg::Pending& waived_ids, std::vector<SettleRow>& rows) {
    for (const pg::Row waived : waived_ids.get()) {
        for (SettleRow& row : rows) {
            const auto* pour = std::get_if<CleanPour>(row.pour);
            if (pour != nullptr && !row.decision && pour->client_tx_id == waived.text(0)) {
                row.decision = Duplicate{};
            }
        }
    }
}

}  // namespace tapline::settle
