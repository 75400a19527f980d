#include "central/ops/doctor/backup_audit.hpp"

#include <algorithm>

#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/health/machine.hpp"
#include "central/ops/health/read.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::central_doctor {

namespace {

constexpr std::string_view record_backup_sql =
    "UPDATE tapline.backup SET host = $2, directory = $3, fault = nullif($4, '') WHERE backup_id = "
    "$1";

}  // namespace

Backups backups_in(const std::filesystem::path& directory) {
    Backups backups;
    if (std::filesystem::is_directory(directory)) {
        for (const auto& entry : std::filesystem::directory_iterator(directory)) {
            const std::filesystem::path id = entry.path().stem();
            if (entry.path().extension() == ".json" && !id.has_extension() &&
                backup::begun_at(id)) {
                backups.push_back({id});
            }
        }
    }
    std::ranges::sort(backups, std::greater(), &health::VerifiedBackup::id);
    return backups;
}

BackupAudit::BackupAudit(const std::string& directory, Depth depth)
    : directory_((std::filesystem::absolute(directory) / "").lexically_normal().parent_path()),
      depth_(depth) {}

std::string BackupAudit::fault_of(const health::VerifiedBackup& backup, bool wants_digest) {
    const backup::Store store(directory_);
    const auto dump = store.dump(backup.id);
    if (!std::filesystem::exists(dump)) {
        return health::missing_backup;
    }
    backup::Manifest manifest;
    try {
        manifest = store.read(backup.id);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::data) {
            throw;
        }
        return health::damaged_backup;
    }
    if (!store.has_dump(manifest)) {
        return health::damaged_backup;
    }
    const auto written = std::filesystem::last_write_time(dump);
    const bool is_suspect =
        !backup.fault.empty() ||
        written > std::filesystem::last_write_time(directory_ / (backup.id + ".json"));
    if (!wants_digest && !is_suspect) {
        return "";
    }
    if (manifest.bytes > depth_.max_digest_bytes) {
        return backup.fault == health::damaged_backup ? backup.fault : "";
    }
    auto& [hashed_at, is_intact] = digests_[backup.id];
    // The nightly job may have found damage that left the time as it was.
    if (hashed_at != written || (is_intact && !backup.fault.empty())) {
        is_intact = backup::file_digest(dump) == manifest.sha256;
        hashed_at = written;
    }
    return is_intact ? "" : health::damaged_backup;
}

Backups BackupAudit::inspect(Backups backups) {
    const std::string host = printable(health::host_name());
    const std::string directory = printable(directory_.string(), 1'000);
    std::size_t present = 0;
    for (health::VerifiedBackup& backup : backups) {
        if (std::filesystem::exists(directory_ / (backup.id + ".json"))) {
            backup = {
                backup.id, host, directory, fault_of(backup, present++ < depth_.newest_digests)};
        } else if (backup.host == host && backup.directory == directory) {
            backup.fault = health::missing_backup;
            digests_.erase(backup.id);
        }
    }
    return backups;
}

void BackupAudit::record(pg::Session& session) {
    const Backups before = health::read_verified_backups(session);
    const Backups after = inspect(before);
    if (after == before) {
        return;
    }
    pg::Transaction transaction(session);
    bool has_lost_one = false;
    for (std::size_t i = 0; i < after.size(); ++i) {
        if (const auto& [id, host, directory, fault] = after[i]; after[i] != before[i]) {
            session.query(record_backup_sql, id, host, directory, fault);
            has_lost_one = has_lost_one || !fault.empty();
        }
    }
    if (has_lost_one) {
        fleet::withdraw_pruning(session);
    }
    transaction.commit();
}

}  // namespace tapline::central_doctor
