// A throw-away copy of a journal, on which revisions are tried.
#pragma once

#include <filesystem>
#include <string_view>

#include "agent/journal/file/database.hpp"
#include "common/system/scoped_path.hpp"

namespace tapline::journal {

/// Several connections are open during a migration, and together they must fit a small agent.
inline constexpr std::string_view sql_small_cache = "PRAGMA cache_size=-512";

/// Copies the journal into the directory and opens the copy.
[[nodiscard]] Database make_rehearsal_copy(
    Database& journal, const std::filesystem::path& directory
);

/// A directory beside the journal, for the holder of its FileLock. Its name is fixed, so that
/// repeated kills leave one copy on the SD card and not many.
class RehearsalDirectory : public ScopedPath {
  public:
    explicit RehearsalDirectory(const std::filesystem::path& journal);
};

}  // namespace tapline::journal
