#include "agent/journal/file/opened_files.hpp"

#include <utility>

#include "agent/journal/file/lock_holder.hpp"
#include "common/spdlog.hpp"

namespace tapline::journal {

namespace {

/// For pours of a -wal that somebody removed; the tap is closed meanwhile.
constexpr std::chrono::seconds time_to_send{5};

std::optional<FileKey> companion_of(const Database& database, const char* suffix) {
    return key_of(database.file().string() + suffix);
}

}  // namespace

OpenedFiles::OpenedFiles(Database& database, std::optional<FileKey> main)
    : database_(database),
      main_(main),
      wal_(companion_of(database, "-wal")),
      shm_(companion_of(database, "-shm")),
      had_header_(database.has_header()) {}

bool OpenedFiles::lost_journal() {
    return key_of(database_.file()) != main_ || (had_header_ && !database_.has_header());
}

bool OpenedFiles::lost_wal() const {
    return wal_ && companion_of(database_, "-wal") != wal_;
}

bool OpenedFiles::is_still_used() const {
    return !key_of(database_.file()) && shm_ && others_have(*shm_);
}

void OpenedFiles::tell(const char* what) {
    if (!std::exchange(told_, true)) {
        spdlog::error(
            "{}: its {} was removed while the tap's program has it open. Restart that program: "
            "until "
            "then nobody else can open the journal, and its pours come from the old files.",
            database_.file().string(),
            what
        );
    }
}

bool OpenedFiles::should_leave(bool all_sent) {
    const bool lost_shm = companion_of(database_, "-shm") != shm_;
    if (!lost_wal() && !lost_shm) {
        return false;
    }
    if (shm_ && others_have(*shm_)) {
        tell(lost_wal() ? "-wal" : "-shm");
        return false;
    }
    if (!lost_wal()) {
        return true;
    }
    const auto now = std::chrono::steady_clock::now();
    wal_lost_at_ = wal_lost_at_.value_or(now);
    return all_sent || now - *wal_lost_at_ > time_to_send;
}

}  // namespace tapline::journal
