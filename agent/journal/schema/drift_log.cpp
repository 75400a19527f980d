#include "agent/journal/schema/drift_log.hpp"

#include <fmt/format.h>

#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::journal {

namespace {

// epoch is NULL while one is due, and 0 if none was asked for.
constexpr std::string_view sql_create_drift = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_drift (
    id INTEGER PRIMARY KEY, repaired_at TEXT, changes TEXT, epoch INTEGER
))sql";
constexpr std::string_view sql_record_drift = R"sql(
INSERT INTO _tapline_drift (repaired_at, changes, epoch)
SELECT strftime('%Y-%m-%dT%H:%M:%SZ', 'now'), ?1, CASE WHEN count(*) >= ?2 THEN 0 END
FROM _tapline_drift
WHERE epoch > 0 AND abs(julianday('now') - julianday(repaired_at)) * 24 < 1)sql";
constexpr std::string_view sql_trim_drift = R"sql(
DELETE FROM _tapline_drift WHERE id <= (SELECT max(id) FROM _tapline_drift) - ?1)sql";
constexpr std::string_view sql_recent_drift = R"sql(
SELECT repaired_at, changes, id FROM _tapline_drift
WHERE julianday('now') - julianday(repaired_at) < 30 ORDER BY id DESC LIMIT 1)sql";

}  // namespace

std::string RepairedDrift::describe() const {
    return fmt::format(
        "another program changed the table pours ({}); the agent repaired it at {} ({} so far)",
        printable(changes),
        printable(repaired_at),
        counted(count, "repair")
    );
}

std::optional<RepairedDrift> recent_drift(Database& database) {
    if (!has_table(database, drift_table)) {
        return std::nullopt;
    }
    auto row = database.prepare(sql_recent_drift);
    if (!row.step()) {
        return std::nullopt;
    }
    return RepairedDrift{row.text(0), row.text(1), row.integer(2)};
}

bool drift_epoch_due(Database& database) {
    return has_table(database, drift_table) &&
           database.integer("SELECT count(*) FROM _tapline_drift WHERE epoch IS NULL") != 0;
}

void record_drift(Database& database, std::string_view changes, bool wants_epoch) {
    const std::int64_t allowed = wants_epoch ? max_drift_epochs_per_hour : 0;
    database.exec(sql_create_drift);
    database.prepare(sql_record_drift).bind(1, changes).bind(2, allowed).run();
    database.prepare(sql_trim_drift).bind(1, max_drift_records).run();
}

void record_drift_epoch(Database& database, std::int64_t epoch) {
    if (has_table(database, drift_table)) {
        database.prepare("UPDATE _tapline_drift SET epoch = ?1 WHERE epoch IS NULL")
            .bind(1, epoch)
            .run();
    }
}

}  // namespace tapline::journal
