// Finds the type of a file's file system, and whether it has become read-only.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/error.hpp"

namespace tapline::journal {

/// Mounted read-only (statvfs), or stopped by the kernel after an error: ext4's `emergency_ro` and
/// `shutdown` stand among the options in /proc/self/mountinfo only (proc_pid_mountinfo(5)).
[[nodiscard]] bool is_read_only(const std::filesystem::path& directory);

/// Gone with the power: on a tmpfs or ramfs, or on an overlay that writes into one, as
/// raspi-config's "Overlay File System" makes of the whole card. False too when the kernel doesn't
/// say.
[[nodiscard]] bool is_in_memory(const std::filesystem::path& path);

/// The same, but only for an overlay, which looks like the card to whoever writes there. A path
/// that doesn't exist yet is judged by the directory above it.
[[nodiscard]] bool is_on_memory_overlay(const std::filesystem::path& path);

/// What a person does about a journal that is in memory.
inline constexpr const char* out_of_memory_advice =
    "A power failure or a reboot loses every pour that central hasn't acked. First stop the tap's "
    "program, "
    "and wait until `status` shows no waiting pours, or run `journal export` onto a USB stick. "
    "Then keep the journal on the card: "
    "`sudo raspi-config`, Performance Options, Overlay File System: no; or stop the agent and move "
    "the journal with its -wal to another "
    "partition.";

/// The directory that an overlay writes into (`upperdir=`); "" when that mount is none; pure.
[[nodiscard]] std::string upper_directory(std::string_view mountinfo, std::uint64_t mount);

/// The last field of that line of `mountinfo` whose device is "major:minor"; pure.
[[nodiscard]] bool says_read_only(std::string_view mountinfo, std::string_view device);

/// Whether a mount is read-only on a file system that isn't: others may write there, as when
/// systemd made the service's own view of it (systemd.exec(5), ProtectSystem=). `mount` is its
/// number (statx(2), stx_mnt_id); pure.
[[nodiscard]] bool says_shut_out(std::string_view mountinfo, std::uint64_t mount);

/// Where `mountinfo` mounts a single file of a file system: `device` is "major:minor", `path` the
/// file's place in it. Without a file that is mounted upon itself; pure.
[[nodiscard]] std::vector<std::string> places_of_file(
    std::string_view mountinfo, std::string_view device, const std::string& path
);

struct MountedAlone {
    std::int64_t pid = 0;  ///< a process that sees it so
    std::string place;     ///< by that process' paths
};

/// A journal that some process, in a container say, has as a single mounted file. SQLite keeps the
/// -wal beside the name by which it opened the file, so what is poured there reaches nobody else.
/// Looks at 4096 processes at most.
[[nodiscard]] std::optional<MountedAlone> find_mounted_alone(const std::filesystem::path& file);

/// Throws Error{refused, "mounted_alone"} for such a journal.
void refuse_mounted_alone(const std::filesystem::path& file);

/// What follows the journal's name in a message.
[[nodiscard]] std::string describe(const MountedAlone& mounted);

/// How to save the pours in the container's -wal, and then to mount the directory.
[[nodiscard]] std::string mount_directory_advice(
    const std::filesystem::path& file, const MountedAlone& mounted
);

/// Why nothing can be written in a directory, and what a technician does: storage/"read_only", or
/// storage/"shut_out" where it is so for this program alone.
[[nodiscard]] Error read_only_error(
    const std::filesystem::path& directory, const std::string& what
);

}  // namespace tapline::journal
