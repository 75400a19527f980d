// Saves the unsent pours of a journal that was removed or replaced while it is open.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <limits>
#include <string>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/pours/rows.hpp"

namespace tapline::journal {

class UnsentBackup {
  public:
    /// All three outlive this.
    UnsentBackup(Database& database, Rows& rows, const OpenedFiles& files);

    /// Where the copy goes when the journal's own directory is gone or takes none.
    void set_spare_directory(const std::filesystem::path& directory);

    /// Returns the name of a copy with all pours after `acked`, or "" if none is needed. Throws
    /// storage*.
    [[nodiscard]] std::string save(Seq acked);

    /// Copies at once, and again whenever a pour has stayed unsent from one call to the next. A
    /// failure is only logged, because the pours can still be sent from the open file. Between
    /// copies it returns the last one.
    std::string renew(Seq acked);

  private:
    [[nodiscard]] std::string save_from_connection(Seq acked);
    [[nodiscard]] std::string save_from_bytes(Seq acked);
    /// `make` gets the path that the copy is named after, and returns the copy's name or "".
    void replace_copy(const std::function<std::string(const std::filesystem::path&)>& make);

    Database& database_;
    Rows& rows_;
    const OpenedFiles& files_;
    std::filesystem::perms mode_;
    std::filesystem::path spare_directory_;
    std::string saved_;  ///< the last copy
    Seq saved_through_ = 0;
    Seq newest_at_last_poll_ = std::numeric_limits<Seq>::max();
    std::chrono::steady_clock::time_point copy_again_at_;
    bool bytes_copied_ = false;
    bool failure_logged_ = false;
};

}  // namespace tapline::journal
