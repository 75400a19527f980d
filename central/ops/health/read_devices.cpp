#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/array.hpp"
#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/findings.hpp"
#include "central/ingest/fleet/forks.hpp"
#include "central/ingest/fleet/overview.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/ops/health/columns.hpp"
#include "central/ops/health/read.hpp"
#include "common/error.hpp"
#include "common/wire/wire_findings.hpp"

namespace tapline::health {

namespace {

// $1 a name or NULL, $2 limit, $3 the default heartbeat, $4 and $5 the minutes between reports on
// an ordinary and a metered link -> a row per epoch of each journal. The last report of a card that
// was replaced says nothing about the device. The first findings after an absence take a while.
constexpr std::string_view devices_sql = R"sql(
SELECT c.name, c.bar, c.status, CASE WHEN j.reported_at IS NULL THEN c.status_at END,
    CASE WHEN j.reported_at IS NOT NULL THEN greatest(c.last_seen, k.updated_at) END,
    CASE WHEN card.is_current THEN j.free_bytes END, CASE WHEN card.is_current AND j.heartbeat_s > $3 THEN j.heartbeat_s END,
    CASE WHEN card.is_current THEN j.journal_id END,
    c.examined_at, (c.examined_at > due.at - make_interval(mins => 2 * $4) AND c.findings_complete) IS TRUE,
    (c.examined_at < due.at - make_interval(mins => 4 * $4)
        AND coalesce(c.returned_at, '-infinity') < due.at - make_interval(mins => 4 * $4)) IS TRUE
FROM tapline.controller c
LEFT JOIN tapline.journal j ON j.controller = c.name
LEFT JOIN tapline.cursor k ON k.journal_id = j.journal_id,
LATERAL (SELECT c.last_seen - make_interval(mins => CASE WHEN j.heartbeat_s IS NOT NULL THEN $5 ELSE 0 END) AS at) due,
LATERAL (SELECT j.reported_at IS NOT NULL AND NOT @replaced(j) AS is_current OFFSET 0) card
WHERE $1::text IS NULL OR c.name = $1 LIMIT $2
)sql";

// $1 a name or NULL -> the journals that had pours waiting. A depth is what a device says, up to
// the largest number there is.
constexpr std::string_view backlogs_sql = R"sql(
SELECT j.controller, j.journal_id, least(@waiting(j), 1e12)::bigint, j.reported_at, least(j.depth, 1e12)::bigint,
    CASE WHEN k.moved < j.reported_at - interval '10 minutes' THEN k.moved END,
    @replaced(j)
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller,
LATERAL (SELECT coalesce(max(updated_at), j.created_at) AS moved FROM tapline.cursor WHERE journal_id = j.journal_id) k
WHERE j.depth > 0 AND @in_use(j) AND ($1::text IS NULL OR c.name = $1)
)sql";

// An agent renews at half of the lifetime, so a certificate in its last quarter wasn't renewed.
constexpr std::string_view certificates_sql = R"sql(
SELECT k.controller, k.state = 'pending', k.created_at, k.not_after FROM tapline.certificate k
WHERE ($1::text IS NULL OR k.controller = $1) AND (k.state = 'pending'
    OR k.state = 'valid' AND k.not_after - now() < (k.not_after - k.created_at) / 4
    AND NOT EXISTS (SELECT FROM tapline.certificate n
        WHERE n.controller = k.controller AND n.state = 'valid' AND n.not_after > k.not_after))
)sql";

// Findings last until the next report replaces them. Lists leave out two: central judges room
// itself, and it corrects the times of a bar that has no time server.
constexpr std::string_view findings_sql = R"sql(
SELECT c.name, f ->> 'check', f ->> 'subject', f ->> 'text', f ->> 'advice', f ->> 'severity', (f ->> 'since')::timestamptz
FROM tapline.controller c, LATERAL (SELECT f FROM jsonb_array_elements(c.findings) f
    WHERE $1::text IS NOT NULL OR f ->> 'check' NOT IN ('disk_space', 'clock_synchronized')) shown
WHERE c.findings IS NOT NULL AND ($1::text IS NULL OR c.name = $1)
)sql";

// $2 the allowed offset. As above, a bar that has no time server isn't asked to do anything.
constexpr std::string_view wrong_clocks_sql = R"sql(
SELECT c.name, c.clock_offset_ms / 1000, coalesce(c.findings @> '[{"check": "clock_synchronized"}]', false)
    OR EXISTS (SELECT FROM tapline.controller_event e WHERE e.controller = c.name AND e.action = 'clock_seen')
FROM tapline.controller c WHERE c.clock_offset_ms NOT BETWEEN -$2::bigint AND $2::bigint AND ($1::text IS NULL OR c.name = $1)
)sql";

// $1 names. Unlike with a replaced device, each journal has reported since the
// other one appeared.
constexpr std::string_view shared_identities_sql = R"sql(
SELECT DISTINCT j.controller FROM tapline.journal j
JOIN tapline.journal o ON o.controller = j.controller AND o.fingerprint <> j.fingerprint
WHERE j.reported_at > o.created_at AND j.reported_at <= o.reported_at AND j.retired_at IS NULL AND o.retired_at IS NULL
AND NOT @replaced(j) AND j.controller = ANY ($1::text[])
)sql";

// {} the opening periods -> each closed bar's last closing time, or 1970 if it never opens. Devices
// that are switched on at opening time need a few minutes.
constexpr std::string_view closed_bars_sql = R"sql(
SELECT bar, coalesce(max(closes) FILTER (WHERE closes <= now()), to_timestamp(1)) FROM ({}) opening GROUP BY bar
HAVING NOT (tapline.bar_is_open(bar, now()) AND tapline.bar_is_open(bar, now() - interval '5 minutes'))
)sql";

struct DeviceRow {
    std::string_view name;
    std::string_view bar;
    std::string_view status;
    When status_changed;
    When heard;
    std::optional<std::int64_t> free_bytes;
    std::optional<std::int64_t> heartbeat_s;
    std::string_view current_journal;
    When examined;
    bool has_fresh_findings = false;
    bool findings_overdue = false;
};

struct BacklogRow {
    std::string_view device;
    ReplacedJournal journal;
    std::int64_t depth = 0;
    When stuck_since;
    bool is_replaced = false;
};

void add_backlog(const BacklogRow& row, Device& device) {
    device.unsent += row.journal.waiting;
    if (row.is_replaced) {
        if (row.journal.waiting > 0) {
            device.replaced_journals.push_back(row.journal);
        }
        return;
    }
    device.waiting += row.depth;
    if (row.stuck_since.known() &&
        (!device.stuck_since.known() || row.stuck_since.utc_s < device.stuck_since.utc_s)) {
        device.stuck_since = row.stuck_since;
    }
}

/// Only these devices can have several journals.
pg::ArrayBuilder repeated_names(const std::vector<DeviceRow>& rows) {
    pg::ArrayBuilder names;
    for (std::size_t i = 1; i < rows.size(); ++i) {
        if (rows[i].name == rows[i - 1].name) {
            names.text(rows[i].name);
        }
    }
    return names;
}

std::map<std::string, When> read_closed_bars(pg::Session& session) {
    std::map<std::string, When> closed;
    for (const pg::Row row :
         session.run(fmt::format(closed_bars_sql, pours::recent_openings_sql))) {
        closed.emplace(row.text(0), when_of(row.text(1)));
    }
    return closed;
}

/// The rows are sorted by name and journal.
std::vector<Device> devices_of(
    const std::vector<DeviceRow>& rows, const std::map<std::string, When>& closed_bars
) {
    std::vector<Device> devices;
    devices.reserve(rows.size());
    std::string_view last_journal;
    for (const DeviceRow& row : rows) {
        if (devices.empty() || devices.back().name != row.name) {
            devices.emplace_back().name = row.name;
        }
        Device& device = devices.back();
        device.bar = row.bar;
        device.status = row.status;
        device.status_changed = row.status_changed;
        device.examined = row.examined;
        device.has_fresh_findings = device.has_fresh_findings || row.has_fresh_findings;
        device.findings_overdue = !device.has_fresh_findings && row.findings_overdue;
        device.heartbeat_s = row.heartbeat_s.value_or(device.heartbeat_s);
        if (const auto closed = closed_bars.find(device.bar); closed != closed_bars.end()) {
            device.closed_since = closed->second;
        }
        if (row.heard.utc_s > device.heard.utc_s) {
            device.heard = row.heard;
        }
        if (row.free_bytes) {
            device.free_bytes = std::min(*row.free_bytes, device.free_bytes.value_or(INT64_MAX));
        }
        if (!row.current_journal.empty() &&
            std::exchange(last_journal, row.current_journal) != row.current_journal) {
            ++device.journals;
        }
    }
    return devices;
}

pg::Result query_devices(pg::Session& session, const std::optional<std::string>& only) {
    pg::Result rows = session.query(
        compat::fleet_sql(devices_sql),
        only,
        max_devices + 1,
        fleet::default_heartbeat_s,
        wire::repeat_findings_after.count(),
        std::chrono::minutes(wire::repeat_empty_report_after).count()
    );
    if (rows.rows() > max_devices) {
        throw Error(
            ErrorKind::data,
            "too_many_rows",
            "the fleet has more than " + std::to_string(max_devices) + " journals",
            "use `tapline-central devices`"
        );
    }
    return rows;
}

}  // namespace

std::vector<Device> read_devices(pg::Session& session, const std::optional<std::string>& only) {
    const pg::Result rows = query_devices(session, only);
    auto sorted = pg::decode_all<DeviceRow>(rows);
    std::ranges::sort(sorted, {}, [](const DeviceRow& row) {
        return std::tie(row.name, row.current_journal);
    });
    std::vector<Device> devices = devices_of(sorted, read_closed_bars(session));
    Device not_listed;
    const auto named = [&](std::string_view name) -> Device& {
        const auto found = std::ranges::lower_bound(devices, name, {}, &Device::name);
        return found != devices.end() && found->name == name ? *found : not_listed;
    };
    const pg::Result backlogs = session.query(compat::fleet_sql(backlogs_sql), only);
    for (const BacklogRow& row : pg::decode_all<BacklogRow>(backlogs)) {
        add_backlog(row, named(row.device));
    }
    for (const pg::Row row : session.query(certificates_sql, only)) {
        if (row.boolean(1)) {
            named(row.text(0)).pending_since = when_of(row.text(2));
        } else {
            named(row.text(0)).certificate_ends = when_of(row.text(3));
        }
    }
    for (const pg::Row row : session.query(findings_sql, only)) {
        std::string_view name;
        pg::decode_into(row, name, named(row.text(0)).findings.emplace_back());
    }
    for (const pg::Row row : session.query(wrong_clocks_sql, only, fleet::wrong_clock_ms)) {
        Device& device = named(row.text(0));
        device.clock_offset_s = row.integer(1);
        device.clock_accepted = row.boolean(2);
    }
    pg::ArrayBuilder suspects = repeated_names(sorted);
    for (const pg::Row row : session.query(compat::fleet_sql(shared_identities_sql), suspects)) {
        named(row.text(0)).shares_identity = true;
    }
    for (const fleet::TrustLag& lag : fleet::lagging_devices(session)) {
        Device& device = named(lag.controller);
        device.lacks_root = lag.lacks_root;
        device.has_old_issuer = lag.old_issuer;
        device.lacks_address = lag.lacks_address;
    }
    for (const fleet::ListedFork& fork : fleet::list_forks(session, false)) {
        Device& device = named(fork.controller);
        device.fork = fork.state;
        device.fork_since = when_of(in_zone(session, fork.since));
    }
    return devices;
}

}  // namespace tapline::health
