// Finds the journal of a program's file. Each has a directory in the agent's state directory, with
// the journal and a symbolic link `source` that leads to the program's file.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "common/system/scoped_path.hpp"

namespace tapline::own_table {

inline constexpr const char* default_state_dir = "/var/lib/tapline";

/// Returns `file` itself unless it is connected. It also searches the default state directory,
/// because the file may have been connected before another one was set.
[[nodiscard]] std::string journal_of(
    const std::string& file, const std::filesystem::path& state_dir
);

/// Returns `journal` itself unless a program's file is connected to it.
[[nodiscard]] std::filesystem::path program_file_of(const std::filesystem::path& journal);

[[nodiscard]] inline bool is_connected(const std::filesystem::path& journal) {
    return program_file_of(journal) != journal;
}

/// Lets the journal's owner pass through a state directory that is still another user's. systemd
/// gives it to that owner at the service's next start. Only root can do this.
void open_state_dir(const std::filesystem::path& journal);

/// The directory for a file's first journal. Nobody finds it before publish(), and without that it
/// is removed again. It belongs to the owner of the program's file.
class NewDirectory {
  public:
    /// Throws Error{refused, "no_access"}.
    NewDirectory(const std::filesystem::path& real_file, const std::filesystem::path& state_dir);

    [[nodiscard]] std::filesystem::path journal() const;

    /// Call it once the journal is closed. Returns the journal's path from now on.
    std::filesystem::path publish();

  private:
    ScopedPath directory_;
};

}  // namespace tapline::own_table
