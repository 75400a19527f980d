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
#include "agent/journal/schema/extras.hpp"

namespace tapline::service {

namespace {

/// A card takes a second for 100,000 rows.
constexpr Seq most_counted = 50'000;

}  // namespace

JournalFacts read_facts(const std::filesystem::path& file) {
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
    facts.attempt = sync::read_attempt(database.file());
    facts.oversized = journal::find_oversized_rows(database.file());
    return facts;
}

}  // namespace tapline::service
