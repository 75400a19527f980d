#include "agent/journal/unsent_backup.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/split_file_detector.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

/// A removed journal is copied again at most this often, and for at most a fiftieth of the time.
constexpr std::chrono::seconds between_copies{5};
constexpr int rest_after_copy = 50;

std::filesystem::perms permissions_of_journal(const std::filesystem::path& file) {
    using std::filesystem::perms;
    std::error_code missing;
    const auto status = std::filesystem::status(file, missing);
    return missing ? perms::owner_read | perms::owner_write : status.permissions();
}

constexpr std::string_view sql_newest_pour = "SELECT max(seq) FROM pours";

}  // namespace

UnsentBackup::UnsentBackup(Database& database, Rows& rows, const OpenedFiles& files)
    : database_(database),
      rows_(rows),
      files_(files),
      mode_(permissions_of_journal(database.file())) {}

void UnsentBackup::set_spare_directory(const std::filesystem::path& directory) {
    spare_directory_ = directory;
}

std::string UnsentBackup::save(Seq acked) {
    const auto can_read = [this] { return database_.split() != FileSplit::blocks_reads; };
    if (can_read()) {
        // Another program may commit at any moment, so it is asked again whatever came of the read.
        try {
            std::string copy = save_from_connection(acked);
            if (can_read()) {
                return copy;
            }
        } catch (const Error&) {
            if (can_read()) {
                throw;
            }
        }
    }
    // A journal that is still in its place has all pours, or the other program couldn't have read
    // it.
    return files_.has_its_name() ? saved_ : save_from_bytes(acked);
}

std::string UnsentBackup::save_from_connection(Seq acked) {
    if (!files_.is_displaced() || rows_.max_seq() <= acked) {
        return {};
    }
    const Seq newest = rows_.max_seq();
    if (saved_through_ != newest || !key_of(saved_)) {
        replace_copy([this](const auto& journal) { return make_backup(database_, journal); });
        saved_through_ = newest;
    }
    // A copy that isn't older than the -wal is known to have all its pours (wal_file.cpp).
    static_cast<void>(::utimensat(AT_FDCWD, saved_.c_str(), nullptr, 0));
    return saved_;
}

/// SQLite indexes the copied -wal anew, so the spoilt -shm plays no part.
std::string UnsentBackup::save_from_bytes(Seq acked) {
    if (bytes_copied_) {
        return saved_;
    }
    replace_copy([&](const std::filesystem::path& journal) {
        // The name is fixed, so that what a kill leaves is overwritten the next time.
        const ScopedPath bytes(JournalPaths(journal).removed_copy());
        const ScopedPath wal(JournalPaths(bytes.path()).wal());
        files_.copy_bytes(bytes.path());
        OpenOptions options;
        options.alone = true;
        Database whole(bytes.path(), options);
        return whole.integer(sql_newest_pour) > acked ? make_backup(whole, journal).string() : "";
    });
    bytes_copied_ = true;
    return saved_;
}

void UnsentBackup::replace_copy(const std::function<std::string(const std::filesystem::path&)>& make
) {
    std::string copy;
    try {
        copy = make(database_.file());
    } catch (const Error&) {
        if (spare_directory_.empty() || !key_of(spare_directory_)) {
            throw;
        }
        copy = make(spare_directory_ / database_.file().filename());
    }
    if (copy.empty()) {
        return;
    }
    const std::string superseded = std::exchange(saved_, copy);
    std::error_code ignored;
    // A tap that writes through its group must be able to use the copy.
    std::filesystem::permissions(saved_, mode_, ignored);
    if (superseded != saved_) {
        std::filesystem::remove(superseded, ignored);
    }
}

std::string UnsentBackup::renew(Seq acked) {
    const auto began = std::chrono::steady_clock::now();
    if (began < copy_again_at_) {
        return saved_;
    }
    std::string copy;
    try {
        if (std::exchange(newest_at_last_poll_, rows_.max_seq()) > acked) {
            copy = save(acked);
            test_slow_at("unsent.renewed");
        }
    } catch (const Error& failure) {
        if (!std::exchange(failure_logged_, true)) {
            spdlog::error(
                "{}: its unsent pours can't be copied, so don't restart the tap's program or "
                "this machine: {}",
                database_.file().string(),
                printable(failure.what())
            );
        }
    }
    const auto ended = std::chrono::steady_clock::now();
    copy_again_at_ = std::max(ended + between_copies, ended + (ended - began) * rest_after_copy);
    return copy;
}

}  // namespace tapline::journal
