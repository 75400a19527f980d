// Checks who may open a journal, and switches from root to that user first.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <sys/types.h>

namespace tapline::journal {

/// The real path of a journal: symbolic links resolved, for a file that doesn't exist yet those of
/// its directory. Throws usage/"no_such_directory", "not_a_file".
[[nodiscard]] std::filesystem::path real_journal_path(const std::filesystem::path& file);

/// SQLite makes -wal and -shm as whoever opens first; made by another user they lock the tap's
/// program out. So root turns into the file's owner here, for good; any other user than the owner
/// gets refused/"wrong_owner". A file that doesn't exist yet belongs to its directory's owner.
/// Also refuses ("wrong_owner") when a -wal or -shm beside the file belongs to somebody else.
void become_owner(const std::filesystem::path& file);

/// Root as the file's owner until the end of the scope, for a process that looks at journals of
/// several owners: become_owner finds nothing to do in it. Throws refused/"wrong_owner". Does
/// nothing for other users, or without the file.
class AsOwner {
  public:
    explicit AsOwner(const std::filesystem::path& file);
    ~AsOwner();
    AsOwner(const AsOwner&) = delete;
    AsOwner& operator=(const AsOwner&) = delete;

  private:
    std::vector<gid_t> groups_;
    bool back_ = false;
};

/// For a journal of root's in a directory of the tap's user, as `sudo cp` leaves one.
[[nodiscard]] std::string give_back_to_directory(const std::filesystem::path& file);

/// For a journal whose companions (at least one) belong to another user than `owner`, its own. A
/// tap's program isn't root: a journal of root's is what is wrong then.
[[nodiscard]] std::string give_back_command(
    const std::string& journal, uid_t owner, const std::vector<std::string>& companions
);

/// Whom become_owner makes of root, by name; a number where the machine has no name for it.
struct OwnerNames {
    std::string user;
    std::string group;
};

/// Throws usage/"no_such_directory" when there is no such file.
[[nodiscard]] OwnerNames owner_names(const std::filesystem::path& file);

/// Whether there are `others`, and all of them belong to the file's owner.
[[nodiscard]] bool has_same_owner(
    const std::filesystem::path& file, const std::vector<std::string>& others
);

}  // namespace tapline::journal
