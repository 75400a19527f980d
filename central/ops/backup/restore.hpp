// Restores a backup into a new database and verifies that it equals the original.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "central/db/pg/url.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/backup/work.hpp"
#include "central/schema/catalog/scratch.hpp"

namespace tapline::backup {

enum class Purpose {
    trial,      ///< without subscriptions, which PostgreSQL doesn't drop with their database
    elsewhere,  ///< a trial on another server, which has no tablespaces of the first
    use,
};

/// Where copies are made to be compared.
struct TrialPlace {
    pg::ConnectOptions server;  ///< a database on it
    Purpose purpose = Purpose::trial;
    std::string owner{};  ///< of the copy; empty: who makes it
};

/// For one backup. On another server that hasn't got its locale it sorts by bytes.
[[nodiscard]] std::unique_ptr<catalog::ScratchDatabase> make_trial_database(
    const TrialPlace& place, const Manifest& manifest
);

/// work.connect: an empty database. Refuses a dump whose bytes have changed: Error{data,
/// "backup_damaged"}. Throws as run_watched.
std::chrono::milliseconds restore_into(
    const Store& store, const Manifest& manifest, const Work& work, int jobs, Purpose purpose
);

/// Rows, checksums and schema. On a server of another major version than the backup's the checksums
/// say nothing and only rows are counted. Throws Error{data, "backup_differs"}, which names the
/// first differences.
void require_equal(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& copy, Purpose purpose
);

/// Into a new database `name` on the server of work.connect, which appears under that name only
/// once it is equal. Returns the name. Throws Error{usage, "database_exists"}, and as both above.
std::string restore_as(
    const Store& store,
    const Manifest& manifest,
    const Work& work,
    int jobs,
    const std::string& name
);

/// Restores it into a scratch database in `place`, compares, and writes down that it
/// is verified. work.connect: the database that devices settle into. When it is a backup of that
/// very database, devices may then prune by it. Returns the manifest as it is then, and drops the
/// copy. Throws as both above and ScratchDatabase.
[[nodiscard]] Manifest verify(
    const Store& store,
    Manifest manifest,
    const Work& work,
    const TrialPlace& place,
    int jobs,
    const std::string& who
);

/// What verify does once the copy was found equal. home: the database that devices settle into.
void note_verified(
    const Store& store, Manifest& manifest, const pg::ConnectOptions& home, const std::string& who
);

/// Falls back to the database `postgres`, because the named one may be what was lost.
[[nodiscard]] pg::ConnectOptions reachable_database(const pg::ConnectOptions& connect);

/// Ignores the server, which may be a new one. Throws Error{usage, "unknown_backup"}.
[[nodiscard]] Manifest newest_verified_by_name(const Store& store, const pg::DatabaseUrl& url);

}  // namespace tapline::backup
