// rebuild.json, by which a repeated `rebuild` recognises the database that it has restored. It is
// written after all other files, just before that database gets its name.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace tapline::rebuild {

inline constexpr const char* progress_name = "rebuild.json";

/// Times are ISO 8601 in UTC.
struct Progress {
    std::string backup;  ///< an id, or words for the continuous copy
    std::string database;
    std::string taken_at;
    std::string restored_at;  ///< by PostgreSQL's clock
    std::string old_cluster;  ///< system identifiers
    std::string cluster;
    std::int64_t database_oid = 0;
    bool kept_database = false;      ///< only the files were restored
    std::vector<std::string> roles;  ///< that were created
    std::vector<std::string> notes;
    std::vector<std::string> tables;  ///< that were restored; a file may lack this member

    /// Such as "the backup ID".
    [[nodiscard]] std::string source_text() const;
};

/// Throws Error{data, "rebuild_file"}.
[[nodiscard]] std::optional<Progress> read_progress(const std::filesystem::path& file);
void write_progress(const std::filesystem::path& file, const Progress& progress);

}  // namespace tapline::rebuild
