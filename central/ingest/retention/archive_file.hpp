// An archive on disk: a header line, then one line of JSON for each row
// (docs/reference/retention.md).
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "common/system/file_descriptor.hpp"

namespace tapline::retention {

/// Every write is synced before it returns. All members throw Error{storage | storage_full,
/// "archive_file"}.
class ArchiveFile {
  public:
    /// Opens and locks the file, or creates it for its owner alone. Throws Error{refused,
    /// "archive_busy" | "foreign_file"}.
    explicit ArchiveFile(std::filesystem::path path);

    /// The id in the header; nullopt if the file is empty.
    [[nodiscard]] const std::optional<std::string>& id() const noexcept { return id_; }

    void write_header(const std::string& id, std::int64_t period_id, const std::string& ends_at);

    /// Keeps only so many bytes after the header. Throws Error{data, "archive_truncated"} if the
    /// file has fewer.
    void truncate_rows(std::int64_t row_bytes);

    void append(std::string_view lines);

    /// Throws Error{refused, "foreign_file"}.
    [[noreturn]] void refuse_as_foreign() const;

  private:
    std::filesystem::path path_;
    FileDescriptor file_;
    std::optional<std::string> id_;
    std::int64_t header_bytes_ = 0;
};

}  // namespace tapline::retention
