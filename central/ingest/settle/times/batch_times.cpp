#include "central/ingest/settle/times/batch_times.hpp"

#include <algorithm>
#include <iterator>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/clock_offset.hpp"
#include "central/ingest/settle/core/flags.hpp"

namespace tapline::settle {

namespace {

// $1 journal_id, $2 epoch, $3 seq, $4 flag_legacy: the lower bound of such a row is an assumption.
constexpr pg::Statement find_earlier_interval{"settle_earlier_interval", R"sql(
SELECT r.seq, r.time_quality, (extract(epoch FROM r.recorded_at) * 1000000)::bigint,
    (extract(epoch FROM r.corrected_at) * 1000000)::bigint, (extract(epoch FROM r.earliest_at) * 1000000)::bigint,
    (extract(epoch FROM r.latest_at) * 1000000)::bigint
FROM (SELECT seq, flags, time_quality, recorded_at, corrected_at, earliest_at, latest_at FROM tapline.receipt
    WHERE journal_id = $1::uuid AND epoch = $2::bigint AND seq < $3::bigint ORDER BY seq DESC LIMIT 1000) r
WHERE r.time_quality IN ('exact', 'corrected') OR r.earliest_at IS NOT NULL AND r.flags & $4::int = 0
ORDER BY r.seq DESC LIMIT 1
)sql"};

bool is_well_dated(const PreparedRow& row) {
    const PourTime& time = row.time;
    return time.assignment_us() && *time.corrected_us - *time.earliest_us < max_request_delay_us;
}

EarlierPour decode_earlier_pour(const pg::Row& row) {
    EarlierPour earlier;
    PourTime& time = earlier.time;
    std::string_view quality;
    pg::decode_into(
        row,
        earlier.seq,
        quality,
        time.recorded_us,
        time.corrected_us,
        time.earliest_us,
        time.latest_us
    );
    time.quality = time_quality(quality);
    if (!time.latest_us && time.corrected_us) {
        // A correction without an interval may include the delay of a request.
        const std::int64_t delay_us = time.quality == TimeQuality::exact ? 0 : max_request_delay_us;
        time.earliest_us = *time.corrected_us - delay_us - clock_margin_us;
        time.latest_us = *time.corrected_us + clock_margin_us;
    }
    return earlier;
}

}  // namespace

std::vector<PourTime> narrow_batch_times(
    pg::Session& session, const Prepared& batch, std::size_t first
) {
    const wire::Batch& sent = batch.batch;
    const auto fresh = batch.rows.begin() + static_cast<std::ptrdiff_t>(first);
    if (std::all_of(fresh, batch.rows.end(), is_well_dated)) {
        return {};
    }
    // After a power cut, an agent resends rows whose receipts know more than its own notes do.
    const Seq first_seq = batch.stamps[first].seq;
    if (first_seq == 1) {
        return {};
    }
    const pg::Result found =
        session.exec(find_earlier_interval, sent.journal_id, sent.epoch, first_seq, flag_legacy);
    if (found.empty()) {
        return {};
    }
    const EarlierPour earlier = decode_earlier_pour(found[0]);
    const std::vector<RowStamp> stamps(
        batch.stamps.begin() + static_cast<std::ptrdiff_t>(first), batch.stamps.end()
    );
    const auto narrowed =
        pour_times(stamps, {&sent.boots, &sent.clock, batch.received_us, &earlier});
    std::vector<PourTime> times;
    std::transform(batch.rows.begin(), fresh, std::back_inserter(times), [](const auto& row) {
        return row.time;
    });
    times.insert(times.end(), narrowed.begin(), narrowed.end());
    return times;
}

}  // namespace tapline::settle
