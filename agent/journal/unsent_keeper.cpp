#include "agent/journal/unsent_keeper.hpp"

#include <algorithm>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>

#include "agent/journal/file/backup.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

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

}  // namespace

UnsentKeeper::UnsentKeeper(Database& database, Rows& rows, const OpenedFiles& files)
    : database_(database),
      rows_(rows),
      files_(files),
      mode_(permissions_of_journal(database.file())) {}

void UnsentKeeper::set_spare_directory(const std::filesystem::path& directory) {
    spare_directory_ = directory;
}

std::string UnsentKeeper::keep(Seq acked) {
    if (!files_.is_displaced() || rows_.max_seq() <= acked) {
        return {};
    }
    const Seq newest = rows_.max_seq();
    if (kept_through_ != newest || !key_of(kept_)) {
        const std::string superseded = std::exchange(kept_, save());
        kept_through_ = newest;
        std::error_code ignored;
        // A tap that writes through its group must be able to use the copy.
        std::filesystem::permissions(kept_, mode_, ignored);
        if (superseded != kept_) {
            std::filesystem::remove(superseded, ignored);
        }
    }
    // A copy that isn't older than the -wal is known to have all its pours (wal_file.cpp).
    static_cast<void>(::utimensat(AT_FDCWD, kept_.c_str(), nullptr, 0));
    return kept_;
}

std::string UnsentKeeper::save() {
    try {
        return make_backup(database_).string();
    } catch (const Error&) {
        if (spare_directory_.empty() || !key_of(spare_directory_)) {
            throw;
        }
    }
    return make_backup(database_, spare_directory_ / database_.file().filename()).string();
}

std::string UnsentKeeper::renew(Seq acked) {
    const auto began = std::chrono::steady_clock::now();
    if (began < copy_again_at_) {
        return {};
    }
    std::string copy;
    try {
        if (std::exchange(newest_at_last_look_, rows_.max_seq()) > acked) {
            copy = keep(acked);
        }
    } catch (const Error& failure) {
        if (!std::exchange(no_copy_told_, true)) {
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
