// The state of PostgreSQL and of the centrals that use it. All of it comes from the database, so
// that every central finds the same problems.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/fleet/devices/centrals.hpp"
#include "central/ops/health/when.hpp"
#include "common/check.hpp"

namespace tapline::health {

struct Disk {
    std::string path;  ///< empty: not measured
    std::int64_t free_bytes = 0;
    std::optional<std::int64_t> free_inodes{};  ///< only on the machine that has measured it
};

/// All members are empty without TLS.
struct ServerCertificates {
    std::string root_ids;   ///< separated by commas
    std::string issuer_id;  ///< empty without the CA's key
    std::int64_t ends_s = 0;
    std::int64_t ca_ends_s = 0;
};

struct PageState {
    std::int64_t certificate_ends_s = 0;  ///< 0 unless the page has a certificate of its own
    std::string error;                    ///< why it is off although it is configured

    bool operator==(const PageState&) const = default;
};

/// A `serve` process, by its last report.
struct Central {
    std::string name;
    When first_seen;
    When seen;
    std::string version;
    std::int64_t clock_offset_ms = 0;  ///< its clock minus PostgreSQL's
    std::int64_t database_hosts = 1;   ///< in its DATABASE_URL
    Disk fullest_disk;
    ServerCertificates certificates;
    std::int64_t report_s = fleet::central_report_s;
    std::string accepted_problems;  ///< separated by commas
    PageState page;
};

/// One line of a check that `serve` or the nightly job has run.
struct CheckResult {
    std::string source;  ///< a central's name; empty if it concerns them all
    checks::Check check;
    When first_seen{};
    When measured{};
    When expires{};  ///< unknown: never
};

inline constexpr const char* missing_backup = "missing";
inline constexpr const char* damaged_backup = "damaged";

struct VerifiedBackup {
    std::string id;
    std::string host{};  ///< where its files were last seen; empty for a backup of another tool
    std::string directory{};
    std::string fault{};  ///< one of the two above, or empty

    bool operator==(const VerifiedBackup&) const = default;
};

/// A transaction of another program that has locked rows and now does nothing.
struct OpenTransaction {
    std::int64_t pid = 0;
    std::string owner;
    When began;  ///< unknown if this role may not see it
};

/// Another program has long kept everybody from writing to a table, or also from reading it.
struct TableLock {
    std::int64_t pid = 0;
    std::string tables;
    std::string owner;
};

struct Standby {
    std::string name;
    /// Unknown if it has no slot and this role lacks pg_read_all_stats.
    std::optional<std::int64_t> lag_bytes;
};

struct UnusedSlot {
    std::string name;
    std::int64_t kept_bytes = 0;
    bool is_lost = false;  ///< PostgreSQL has removed WAL that its standby needs
};

struct DatabaseServer {
    bool read_only = false;
    std::int64_t connections = 0;
    std::int64_t max_connections = 0;  ///< without those reserved for superusers
    bool archives_wal = false;
    std::string unarchived_wal;  ///< the first file that waits in vain for archive_command
};

/// Its role and its slot are both named tapline_copy (docs/reference/continuous-copy.md).
struct ContinuousCopy {
    bool is_streaming = false;  ///< which it does only once it has a base backup
    std::int64_t lag_bytes = 0;
    bool is_overdue = false;   ///< its base backup is two days old
    bool keeps_older = false;  ///< it keeps an earlier copy with commits that this server lacks
};

/// It is empty on a standby, which doesn't know its primary's other standbys.
struct Replication {
    bool is_primary = false;
    std::string synchronous_standby_names;
    std::vector<Standby> standbys;
    std::vector<UnusedSlot> unused_slots;
    std::optional<ContinuousCopy> copy{};  ///< it counts neither as a standby nor as an unused slot
    std::optional<Standby> nearest{};      ///< of all that receive the whole WAL, the least behind
};

struct FailingWebhook {
    std::string id;
    std::string error;  ///< with its host
};

struct AlertDelivery {
    bool is_on = false;  ///< a central with webhooks looks for problems
    std::vector<FailingWebhook> failing;
};

}  // namespace tapline::health
