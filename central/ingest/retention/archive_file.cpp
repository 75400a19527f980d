#include "central/ingest/retention/archive_file.hpp"

#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/system/files.hpp"

namespace tapline::retention {

namespace {

constexpr std::string_view header_start = R"({"tapline_archive": 1, "id": ")";
constexpr std::size_t uuid_chars = 36;
constexpr std::size_t max_header_bytes = 512;

}  // namespace

ArchiveFile::ArchiveFile(std::filesystem::path path)
    : path_(std::move(path)),
      file_(::open(path_.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, S_IRUSR | S_IWUSR)) {
    struct stat status {};

    if (!file_ || ::fstat(file_.get(), &status) != 0) {
        throw_file_error("archive_file", "open", path_);
    }
    if (!S_ISREG(status.st_mode)) {
        refuse_as_foreign();
    }
    if (::flock(file_.get(), LOCK_EX | LOCK_NB) != 0) {
        throw Error(
            ErrorKind::refused,
            "archive_busy",
            fmt::format("another process has locked {}", path_.string()),
            "wait until the other `tapline-central archive` has ended"
        );
    }
    const auto head = read_up_to(file_.get(), max_header_bytes);
    if (!head || !sync_path(path_.parent_path())) {
        throw_file_error("archive_file", "read", path_);
    }
    if (head->empty()) {
        return;
    }
    const std::size_t line_end = head->find('\n');
    if (head->starts_with(header_start) && line_end != std::string::npos) {
        id_ = head->substr(header_start.size(), uuid_chars);
        header_bytes_ = static_cast<std::int64_t>(line_end) + 1;
    }
    if (!id_ || !is_uuid(*id_)) {
        refuse_as_foreign();
    }
}

void ArchiveFile::write_header(
    const std::string& id, std::int64_t period_id, const std::string& ends_at
) {
    const std::string header =
        fmt::format(
            R"({}{}", "period": {}, "ends_at": "{}"}})", header_start, id, period_id, ends_at
        ) +
        '\n';
    append(header);
    id_ = id;
    header_bytes_ = static_cast<std::int64_t>(header.size());
}

void ArchiveFile::truncate_rows(std::int64_t row_bytes) {
    const std::int64_t size_bytes = header_bytes_ + row_bytes;
    if (::lseek(file_.get(), 0, SEEK_END) < size_bytes) {
        throw Error(
            ErrorKind::data,
            "archive_truncated",
            fmt::format(
                "{} is shorter than the {} bytes that were written to it",
                path_.string(),
                size_bytes
            ),
            "put the complete file back, or archive the remaining rows to another --output"
        );
    }
    if (::ftruncate(file_.get(), size_bytes) != 0 || ::fsync(file_.get()) != 0) {
        throw_file_error("archive_file", "truncate", path_);
    }
}

void ArchiveFile::append(std::string_view lines) {
    if (!write_all(file_.get(), lines) || ::fsync(file_.get()) != 0) {
        throw_file_error("archive_file", "write", path_);
    }
}

void ArchiveFile::refuse_as_foreign() const {
    throw Error(
        ErrorKind::refused,
        "foreign_file",
        fmt::format(
            "{} exists and isn't this database's archive of the last closed period", path_.string()
        ),
        "the file wasn't changed; name a new file with --output"
    );
}

}  // namespace tapline::retention
