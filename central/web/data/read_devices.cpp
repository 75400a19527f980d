#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/data/read.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::page {

namespace {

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

// The journal of a replaced SD card has stopped reporting, and is left out.
constexpr std::string_view versions_sql = R"sql(
SELECT c.name, left(c.agent_version, 100), string_agg(DISTINCT j.revision, ', ') FROM tapline.controller c
LEFT JOIN tapline.journal j ON j.controller = c.name AND NOT @replaced(j)
WHERE c.name = ANY ($1::text[]) GROUP BY c.name
)sql";

// {0} the rules' `pours`, {1} the match of their key
constexpr std::string_view last_taps_sql = R"sql(
SELECT j.controller, string_agg(DISTINCT p.tap::text, ', ') FROM tapline.journal j,
    LATERAL (SELECT r.pour_id FROM tapline.receipt r WHERE r.journal_id = j.journal_id ORDER BY r.epoch DESC, r.seq DESC LIMIT 1) r,
    LATERAL (SELECT p.tap FROM {0} WHERE {1} LIMIT 1) p
WHERE j.controller = ANY ($1::text[]) GROUP BY 1
)sql";

/// The list must stay readable while the bar's tables aren't.
void add_last_taps(pg::Session& session, const std::string& names, DeviceVersions& versions) {
    try {
        const pours::Store store(session);
        if (store.rules().pours.empty()) {
            return;
        }
        const std::string rows = fmt::format("({}\n) AS p (id, tap)", store.rules().pours.sql);
        const std::string match =
            pours::key_equals("p.id", pours::column_type(session, rows, "p.id"), "r.pour_id::text");
        for (const pg::Row row :
             bar::query(session, fmt::format(last_taps_sql, rows, match), names)) {
            versions[std::string(row.text(0))].taps = row.text(1);
        }
    } catch (const Error&) {
        if (!session.is_open()) {
            throw;
        }
    }
}

}  // namespace

DeviceVersions read_versions(pg::Session& session, const std::vector<std::string>& names) {
    const std::string wanted = pg::array_literal(names);
    DeviceVersions versions;
    for (const pg::Row row : session.query(compat::fleet_sql(versions_sql), wanted)) {
        versions[std::string(row.text(0))] = {std::string(row.text(1)), std::string(row.text(2))};
    }
    add_last_taps(session, wanted, versions);
    return versions;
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

DeviceDetails read_device(
    pg::Session& session, const std::string& name, health::IdleTapFinder& idle_taps
) {
    std::vector<Device> found = health::read_devices(session, name);
    const pg::Result more = session.query(device_sql, name);
    if (found.empty() || more.empty()) {
        throw Error(
            ErrorKind::usage,
            "not_found",
            "there is no device " + printable(name),
            "`tapline-central devices` lists them"
        );
    }
    idle_taps.mark(session, read_now(session), found);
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
    const std::string sql = fmt::format(last_pours_sql, corrected_receipts_sql("text"));
    for (const pg::Row row : session.query(sql, name)) {
        PourLine& line = details.pours.emplace_back();
        pours::ReceiptId receipt;
        pg::decode_into(row, receipt, line.poured, line.arrived, line.volume_ml, line.cents);
        line.id = receipt.seq;
        line.receipt = pours::to_string(receipt);
    }
    const auto taps = pg::decode_all<std::int64_t>(
        session.query("SELECT tap_id FROM tapline.controller_tap WHERE controller = $1", name)
    );
    details.shared_taps = fleet::find_shared_taps(session, name, taps);
    details.rollout = health::read_rollout(session);
    return details;
}

}  // namespace tapline::page
