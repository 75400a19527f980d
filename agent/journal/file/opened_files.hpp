// Checks whether the names of a journal and its companions still lead to the files that are open.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/file_key.hpp"
#include "agent/journal/file/lock_holder.hpp"

namespace tapline::journal {

class OpenedFiles {
  public:
    /// main: what the journal's name led to before it was opened. The database outlives this.
    OpenedFiles(Database& database, std::optional<FileKey> main);

    /// Somebody removed it, put another file in its place, or wrote over its beginning.
    [[nodiscard]] bool lost_journal();
    /// It has no name any more, and another program goes on pouring into it: whoever has it open is
    /// the only one who can bring these pours to central.
    [[nodiscard]] bool is_still_used() const;
    /// None of the three files has its name, so a new journal shares nothing with them.
    [[nodiscard]] bool lost_all_names() const;
    /// Somebody removed the -wal: what is in ours is read by those who have it open, and nobody
    /// else.
    [[nodiscard]] bool lost_wal() const;
    /// The name of the journal, or of its -wal, no longer leads to what is open.
    [[nodiscard]] bool is_displaced() const;
    /// The -wal was removed, and other programs depend on its pages: they still share our -shm, or
    /// our lock keeps them from their own checkpoint when they close.
    [[nodiscard]] bool others_need_checkpoint() const;
    /// If the journal was removed and nobody else uses its -shm, puts an empty -shm in its place.
    void withdraw_unused_shm();
    /// Copies the bytes of the open journal and its -wal to `copy` and `copy`-wal. It drops this
    /// process's locks on the journal, so it is only for one that was removed. Throws storage*.
    void copy_bytes(const std::filesystem::path& copy) const;
    [[nodiscard]] bool has_its_name() const;
    /// A symbolic link in `name` leads to another journal now, and nobody else has ours open.
    [[nodiscard]] bool is_left_behind_by(const std::filesystem::path& name) const;
    /// Without the -wal or the -shm: whether to open all anew. Not while somebody else has ours
    /// open: he would write into the same -wal by another -shm, and neither would see the other.
    /// `all_sent`: nothing would be left behind.
    [[nodiscard]] bool should_leave(bool all_sent);

  private:
    void tell(const char* what, Pid user);

    Database& database_;
    std::optional<FileKey> main_;
    std::optional<FileKey> wal_;
    std::optional<FileKey> shm_;
    std::optional<std::chrono::steady_clock::time_point> wal_lost_at_;
    bool told_ = false;
    bool split_reported_ = false;
    bool had_header_;  ///< the page may be in the -wal, and others open the file all the same
};

/// Throws Error{refused, "companion_removed"} while another program has the journal open with a
/// -wal or -shm that somebody removed. A second connection would get new ones and overwrite that
/// program's pours. It sees the processes of this user (root: all) that use the same path.
void refuse_removed_companions(const std::filesystem::path& journal);

/// The same, except where the -shm already describes a new -wal. The agent must open such a
/// journal: the other program would checkpoint from the wrong -wal if it closed the journal last.
void refuse_removed_companions_in_use(const std::filesystem::path& journal);

/// Also refuses for processes that /proc doesn't show. Every connection opens its file while it
/// holds the returned lock, because the check would drop the file locks of another thread.
[[nodiscard]] std::unique_lock<std::mutex> clear_to_open(const std::filesystem::path& journal);

}  // namespace tapline::journal
