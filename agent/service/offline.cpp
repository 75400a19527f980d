#include "agent/service/offline.hpp"

#include <algorithm>

#include <sys/statvfs.h>

#include "agent/journal/file/mount.hpp"
#include "agent/journal/pours/backlog.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/sync/wal_marker.hpp"
#include "common/refusal_row.hpp"
#include "common/test_pour.hpp"

namespace tapline::service {

namespace {

/// A card takes a second for 100,000 rows.
constexpr Seq most_counted = 50'000;

constexpr std::string_view sql_quarantine_marks = R"sql(
SELECT count(*) FROM pours
WHERE seq > (SELECT max(seq) FROM pours) - 10000 AND status = 'quarantined'
)sql";
constexpr std::string_view sql_last_tap_pour = R"sql(
SELECT seq, recorded_at FROM pours
WHERE instr(client_tx_id, ?1) IS NOT 1 AND instr(client_tx_id, ?2) IS NOT 1
ORDER BY seq DESC LIMIT 1
)sql";

void read_recent_pours(journal::Database& database, JournalFacts& facts) {
    facts.quarantine_marks = database.integer(sql_quarantine_marks);
    auto last = database.prepare(sql_last_tap_pour);
    if (last.bind(1, test_id_prefix).bind(2, refusal_id_prefix).step()) {
        facts.last_tap_seq = last.integer(0);
        facts.last_tap_pour_us = parse_timestamp_us(last.text(1)).value_or(0);
    }
}

}  // namespace

JournalFacts read_facts(const std::filesystem::path& file) {
    own_table::refuse_unconnected(file);
    auto reading = journal::open_for_reading(file);
    auto& database = reading.database;
    JournalFacts facts;
    facts.identity = journal::Cursor(database).read();
    facts.identity.revision = reading.revision;
    journal::Rows rows(database);
    const Seq acked = facts.identity.acked_through;
    facts.max_seq = rows.max_seq();
    const Seq span = facts.max_seq - acked;
    facts.depth_exact = span <= most_counted;
    facts.depth =
        facts.depth_exact ? rows.count(acked, facts.max_seq) : std::max<std::int64_t>(span, 0);
    facts.oldest_recorded_at = journal::oldest_recorded_at(rows, facts.identity, facts.max_seq);

    struct statvfs system {};

    if (::statvfs(database.file().parent_path().c_str(), &system) == 0) {
        facts.free_bytes =
            static_cast<std::int64_t>(system.f_bavail) * static_cast<std::int64_t>(system.f_frsize);
    }
    facts.read_only = journal::is_read_only(database.file().parent_path());
    if (const auto found = journal::triggers_against_pours(database, "pours"); !found.empty()) {
        facts.trigger_against_pours = found.begin()->first;
    }
    const auto user = journal::read_user_state(database);
    facts.user_revision = user.head();
    facts.unfinished_revision = user.unfinished;
    if (const auto drift = journal::recent_drift(database)) {
        facts.drift = drift->describe();
    }
    facts.source_problem = own_table::source_problem(database);
    facts.attempt = sync::read_attempt(database.file());
    facts.oversized = journal::find_oversized_rows(database.file());
    facts.left_wal_at = sync::read_wal_marker(database.file().string());
    read_recent_pours(database, facts);
    return facts;
}

}  // namespace tapline::service
