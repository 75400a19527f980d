#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/forks.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/web/columns.hpp"
#include "central/web/read.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::page {

namespace {

// $1 a name or NULL, $2 limit -> a row per epoch of each journal. The last report of a card that
// was replaced says nothing about the device.
constexpr std::string_view devices_sql = R"sql(
SELECT c.name, c.bar, c.status,
    CASE WHEN j.reported_at IS NOT NULL THEN greatest(c.last_seen, k.updated_at) END,
    CASE WHEN j.reported_at > c.last_seen - interval '10 minutes' THEN j.free_bytes END
FROM tapline.controller c
LEFT JOIN tapline.journal j ON j.controller = c.name
LEFT JOIN tapline.cursor k ON k.journal_id = j.journal_id
WHERE $1::text IS NULL OR c.name = $1 LIMIT $2
)sql";

// A depth is what a device says, up to the largest number there is.
constexpr std::string_view backlogs_sql = R"sql(
SELECT j.controller, least(sum(j.depth), 1e15)::bigint,
    min(k.moved) FILTER (WHERE k.moved < j.reported_at - interval '10 minutes')
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller,
LATERAL (SELECT coalesce(max(updated_at), j.created_at) AS moved FROM tapline.cursor WHERE journal_id = j.journal_id) k
WHERE j.depth > 0 AND j.reported_at > c.last_seen - interval '10 minutes' AND ($1::text IS NULL OR c.name = $1)
GROUP BY j.controller
)sql";

// An agent renews at half of the lifetime, so a certificate in its last quarter wasn't renewed.
constexpr std::string_view certificates_sql = R"sql(
SELECT k.controller, k.state = 'pending', k.created_at, k.not_after FROM tapline.certificate k
WHERE ($1::text IS NULL OR k.controller = $1) AND (k.state = 'pending'
    OR k.state = 'valid' AND k.not_after - now() < (k.not_after - k.created_at) / 4
    AND NOT EXISTS (SELECT FROM tapline.certificate n
        WHERE n.controller = k.controller AND n.state = 'valid' AND n.not_after > k.not_after))
)sql";

// Findings lapse when a device goes on talking but reports none any more. Lists leave out two: the
// page judges room itself, and central corrects the times of a bar that has no time server.
constexpr std::string_view findings_sql = R"sql(
SELECT c.name, concat_ws(': ', nullif(f ->> 'check', 'status'), nullif(f ->> 'subject', ''), f ->> 'text'),
    f ->> 'advice', (f ->> 'since')::timestamptz
FROM tapline.controller c, LATERAL (SELECT f FROM jsonb_array_elements(c.findings) f
    WHERE $1::text IS NOT NULL OR f ->> 'check' NOT IN ('disk_space', 'clock_synchronized')
    LIMIT CASE WHEN $1::text IS NULL THEN 1 END) shown
WHERE c.findings IS NOT NULL AND c.examined_at > c.last_seen - interval '1 hour' AND ($1::text IS NULL OR c.name = $1)
)sql";

// The offset includes the delay of a request, so a minute is allowed. As above, a bar that has no
// time server isn't asked to do anything.
constexpr std::string_view wrong_clocks_sql = R"sql(
SELECT c.name, c.clock_offset_ms / 1000, coalesce(c.findings @> '[{"check": "clock_synchronized"}]', false)
    OR EXISTS (SELECT FROM tapline.controller_event e WHERE e.controller = c.name AND e.action = 'clock_seen')
FROM tapline.controller c WHERE c.clock_offset_ms NOT BETWEEN -60000 AND 60000 AND ($1::text IS NULL OR c.name = $1)
)sql";

constexpr std::string_view device_sql = R"sql(
SELECT c.agent_version,
    (SELECT string_agg(tap_id::text, ', ' ORDER BY tap_id) FROM tapline.controller_tap WHERE controller = c.name),
    (SELECT max(not_after) FROM tapline.certificate WHERE controller = c.name AND state = 'valid'),
    (SELECT count(*) FROM tapline.quarantine q JOIN tapline.journal j ON j.journal_id = q.journal_id
     WHERE j.controller = c.name AND q.state = 'waiting'),
    tapline.hold_reason() IS NOT NULL, c.examined_at
FROM tapline.controller c WHERE c.name = $1
)sql";

constexpr std::string_view journals_sql = R"sql(
SELECT journal_id, revision, reported_at FROM tapline.journal WHERE controller = $1
ORDER BY reported_at DESC NULLS LAST LIMIT 50
)sql";

constexpr std::string_view last_pours_sql = R"sql(
SELECT j.journal_id, r.epoch, r.seq, r.corrected_at, r.settled_at, r.volume_ml, (r.amount * 100)::bigint FROM tapline.journal j,
LATERAL (SELECT epoch, seq, corrected_at, settled_at, volume_ml, amount FROM {} r
    WHERE journal_id = j.journal_id ORDER BY epoch DESC, seq DESC LIMIT 10) r
WHERE j.controller = $1 ORDER BY coalesce(r.corrected_at, r.settled_at) DESC NULLS LAST, r.seq DESC LIMIT 10
)sql";

struct DeviceRow {
    std::string_view name;
    std::string_view bar;
    std::string_view status;
    When heard;
    std::optional<std::int64_t> free_bytes;
};

std::vector<Device> devices_of(const pg::Result& result) {
    auto rows = pg::decode_all<DeviceRow>(result);
    std::ranges::sort(rows, {}, &DeviceRow::name);
    std::vector<Device> devices;
    devices.reserve(rows.size());
    for (const DeviceRow& row : rows) {
        if (devices.empty() || devices.back().name != row.name) {
            devices.emplace_back().name = row.name;
        }
        Device& device = devices.back();
        device.bar = row.bar;
        device.status = row.status;
        if (row.heard.utc_s > device.heard.utc_s) {
            device.heard = row.heard;
        }
        const std::int64_t free_bytes = row.free_bytes.value_or(0);
        if (free_bytes > 0 && (device.free_bytes == 0 || free_bytes < device.free_bytes)) {
            device.free_bytes = free_bytes;
        }
    }
    return devices;
}

}  // namespace

std::vector<Device> read_devices(pg::Session& session, const std::optional<std::string>& only) {
    const pg::Result rows = session.query(devices_sql, only, max_devices + 1);
    if (rows.rows() > max_devices) {
        throw Error(
            ErrorKind::data,
            "too_many_rows",
            "the fleet has more than " + std::to_string(max_devices) + " journals",
            "use `tapline-central fleet`"
        );
    }
    std::vector<Device> devices = devices_of(rows);
    Device not_listed;
    const auto named = [&](std::string_view name) -> Device& {
        const auto found = std::ranges::lower_bound(devices, name, {}, &Device::name);
        return found != devices.end() && found->name == name ? *found : not_listed;
    };
    for (const pg::Row row : session.query(backlogs_sql, only)) {
        Device& device = named(row.text(0));
        device.waiting = row.integer(1);
        device.stuck_since = when_of(row.text(2));
    }
    for (const pg::Row row : session.query(certificates_sql, only)) {
        if (row.boolean(1)) {
            named(row.text(0)).pending_since = when_of(row.text(2));
        } else {
            named(row.text(0)).certificate_ends = when_of(row.text(3));
        }
    }
    for (const pg::Row row : session.query(findings_sql, only)) {
        named(row.text(0))
            .findings.push_back(
                {std::string(row.text(1)), std::string(row.text(2)), when_of(row.text(3))}
            );
    }
    if (bar::has_charge_records(session)) {
        for (const pg::Row row : session.query(wrong_clocks_sql, only)) {
            Device& device = named(row.text(0));
            device.clock_offset_s = row.integer(1);
            device.clock_accepted = row.boolean(2);
        }
    }
    for (const fleet::ListedFork& fork : fleet::list_forks(session, false)) {
        Device& device = named(fork.controller);
        device.fork = fork.state;
        device.fork_since = when_of(in_zone(session, fork.since));
    }
    return devices;
}

KeepTimes read_keep_times(pg::Session& session, const std::vector<std::string>& names) {
    KeepTimes times;
    for (const hold::Keeper& keeper : hold::keepers_of(session, names)) {
        if (keeper.buffer_seconds) {
            auto& least = times.emplace(keeper.controller, *keeper.buffer_seconds).first->second;
            least = std::min(least, *keeper.buffer_seconds);
        }
    }
    return times;
}

std::optional<RolloutStatus> read_rollout(pg::Session& session) {
    auto overview = rollout::read_overview(session);
    if (!overview) {
        return std::nullopt;
    }
    const When paused = overview->pause ? when_of(in_zone(session, overview->pause->at)) : When();
    return RolloutStatus{std::move(*overview), paused};
}

DeviceDetails read_device(pg::Session& session, const std::string& name) {
    const std::vector<Device> found = read_devices(session, name);
    const pg::Result more = session.query(device_sql, name);
    if (found.empty() || more.empty()) {
        throw Error(
            ErrorKind::usage,
            "not_found",
            "there is no device " + printable(name),
            "look in the list of devices"
        );
    }
    DeviceDetails details;
    details.device = found.front();
    pg::decode_into(
        more[0],
        details.agent_version,
        details.taps,
        details.certificate_until,
        details.quarantined,
        details.held,
        details.examined
    );
    details.keeps = read_keep_times(session, {name});
    details.journals = pg::decode_all<JournalLine>(session.query(journals_sql, name));
    const bool has_records = bar::has_charge_records(session);
    const std::string sql =
        fmt::format(last_pours_sql, corrected_receipts_sql(has_records, "text"));
    for (const pg::Row row : session.query(sql, name)) {
        PourLine& line = details.pours.emplace_back();
        pours::ReceiptId receipt;
        pg::decode_into(row, receipt, line.poured, line.arrived, line.volume_ml, line.cents);
        line.id = receipt.seq;
        line.receipt = has_records ? pours::to_string(receipt) : "";
    }
    const auto taps = pg::decode_all<std::int64_t>(
        session.query("SELECT tap_id FROM tapline.controller_tap WHERE controller = $1", name)
    );
    details.shared_taps = fleet::find_shared_taps(session, name, taps);
    details.rollout = read_rollout(session);
    return details;
}

}  // namespace tapline::page
