// Restores a backup into a new database and verifies that it equals the original.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "central/db/pg/url.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/backup/work.hpp"
#include "central/schema/catalog/compare.hpp"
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
    /// Gives another place if the role lacks a right in this one; may be empty.
    std::function<TrialPlace(const std::string& lack)> fallback{};
    bool only_pg_restore = false;  ///< forbids the stepwise restore
};

struct TrialCopy {
    Manifest manifest;  ///< its restore_ms is that of this copy
    std::unique_ptr<catalog::ScratchDatabase> database;
    TrialPlace place{};  ///< where it is
    /// Why it took the stepwise restore, and what that couldn't restore as it was. Mostly empty.
    std::vector<std::string> workarounds{};
};

/// Restores into a scratch database, without comparing it. On another server that lacks the
/// backup's locale it sorts by bytes. It leaves out the monitoring extensions that the role can't
/// create. Refuses a dump whose bytes have changed: Error{data, "backup_damaged"}. Throws as
/// refuse_unmet_needs if that explains a failure, else as run_watched and ScratchDatabase.
[[nodiscard]] TrialCopy restore_for_trial(
    const Store& store, Manifest manifest, const Work& work, const TrialPlace& place, int jobs
);

/// Rows, checksums and schema. On a server of another major version than the backup's the checksums
/// say nothing and only rows are counted. Throws Error{data, "backup_differs"}, which names the
/// first differences.
void require_equal(
    const Store& store,
    const Manifest& manifest,
    const pg::ConnectOptions& copy,
    Purpose purpose,
    const std::function<bool(const catalog::Finding&)>& is_expected = {}
);

/// What the stepwise restore has left different in this copy.
[[nodiscard]] std::vector<catalog::Finding> stepwise_differences(
    const Store& store, const TrialCopy& copy
);

/// Returns the monitoring extensions (dump_script.hpp) that the backup has and the copy lacks.
[[nodiscard]] std::vector<std::string> omitted_extensions(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& copy
);

struct RestoreTarget {
    std::string name;  ///< of the new database
    int jobs = 2;
    /// Runs on the finished copy before it gets its name; may be empty.
    std::function<void(const pg::ConnectOptions& copy)> prepare{};
    /// Gives the copy its name in place of a database that has it; empty: there must be none.
    std::function<void(const std::string& copy)> replace{};
};

/// Restores into a new database on the server of work.connect, which gets its name only once it is
/// equal and analyzed. Missing roles are created without login, if the role may. Returns the needs
/// that didn't block. Throws Error{usage, "database_exists"}, and as refuse_unmet_needs,
/// restore_for_trial and require_equal.
std::vector<RestoreNeed> restore_database(
    const Store& store, const Manifest& manifest, const Work& work, const RestoreTarget& target
);

/// Restores it into a scratch database in `place`, compares, and writes down that it
/// is verified. work.connect: the database that devices settle into. When it is a backup of that
/// very database, devices may then prune by it. Returns the manifest as it is then, with the
/// untouched copy. Throws as restore_for_trial and require_equal.
TrialCopy verify(
    const Store& store,
    const Manifest& manifest,
    const Work& work,
    const TrialPlace& place,
    int jobs,
    const std::string& who
);

/// What verify does once the copy was found equal. home: the database that devices settle into.
void note_verified(
    const Store& store, Manifest& manifest, const pg::ConnectOptions& home, const std::string& who
);

/// Falls back to other databases of the server, because the named one may be what was lost.
[[nodiscard]] pg::ConnectOptions reachable_database(const pg::ConnectOptions& connect);

/// Ignores the server, which may be a new one. Throws Error{usage, "unknown_backup"}.
[[nodiscard]] Manifest newest_verified_by_name(const Store& store, const pg::DatabaseUrl& url);

}  // namespace tapline::backup
