#include "agent/journal/file/mount.hpp"

#include <algorithm>
#include <array>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>

#include <fmt/format.h>
#include <linux/magic.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/proc.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

constexpr std::array<std::string_view, 3> stopped{"ro", "emergency_ro", "shutdown"};

bool has_stopped(const std::string& options) {
    const auto words = split_at(options, ',');
    return std::find_first_of(words.begin(), words.end(), stopped.begin(), stopped.end()) !=
           words.end();
}

std::string value_of(const std::string& name, const std::string& options) {
    for (const auto& word : split_at(options, ',')) {
        if (word.starts_with(name + "=")) {
            return word.substr(name.size() + 1);
        }
    }
    return {};
}

/// As the kernel writes a path there.
std::string escaped(const std::string& path) {
    std::string text;
    for (const char c : path) {
        const bool special = c == ' ' || c == '\t' || c == '\n' || c == '\\';
        text +=
            special ? fmt::format("\\{:03o}", static_cast<unsigned char>(c)) : std::string(1, c);
    }
    return text;
}

std::string unescaped(const std::string& text) {
    std::string path;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '\\' && at + 3 < text.size()) {
            path += static_cast<char>(std::stoi(text.substr(at + 1, 3), nullptr, 8));
            at += 3;
        } else {
            path += text[at];
        }
    }
    return path;
}

/// Where in its file system a path beneath the mount is; both as the kernel writes them.
std::string path_in_system(const Mount& mount, const std::string& path) {
    if (path == mount.point) {
        return mount.root;
    }
    const auto beneath = std::filesystem::path(path).lexically_relative(mount.point);
    return (std::filesystem::path(mount.root) / beneath).lexically_normal().string();
}

/// systemd mounts a file upon itself (ReadWritePaths=): its name and its neighbours are the same.
bool stands_in_its_place(
    const std::vector<Mount>& mounts,
    const std::string& point,
    std::string_view device,
    const std::string& root
) {
    const Mount* around = nullptr;
    for (const auto& mount : mounts) {
        const auto from = mount.point == "/" ? mount.point : mount.point + "/";
        const bool covers = point.starts_with(from);
        if (covers && (around == nullptr || mount.point.size() >= around->point.size())) {
            around = &mount;
        }
    }
    return around != nullptr && around->device == device && path_in_system(*around, point) == root;
}

/// 0, which no mount has, when the kernel doesn't say.
std::uint64_t mount_of(const std::filesystem::path& path) {
    struct statx status {};

    const int result = ::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_MNT_ID, &status);
    return result == 0 && (status.stx_mask & STATX_MNT_ID) != 0 ? status.stx_mnt_id : 0;
}

/// 0 when it can't be told.
std::uint32_t kind_of_system(const std::filesystem::path& path) {
    struct statfs system {};

    // Signed on some machines, and RAMFS_MAGIC has the highest bit.
    return ::statfs(path.c_str(), &system) == 0 ? static_cast<std::uint32_t>(system.f_type) : 0;
}

/// What makes the whole card an overlay in memory: overlayroot (Bookworm), and raspi-config's own
/// script before that, whose upper directory can't be seen once the system runs.
bool was_started_in_memory() {
    const auto words = try_read_file("/proc/cmdline").value_or("");
    return words.find("overlayroot=tmpfs") != std::string::npos ||
           words.find("boot=overlay") != std::string::npos;
}

}  // namespace

bool says_read_only(std::string_view mountinfo, std::string_view device) {
    const auto mounts = parse_mounts(mountinfo);
    return std::any_of(mounts.begin(), mounts.end(), [&](const Mount& mount) {
        return mount.device == device && has_stopped(mount.system_options);
    });
}

bool says_shut_out(std::string_view mountinfo, std::uint64_t number) {
    const auto mounts = parse_mounts(mountinfo);
    return std::any_of(mounts.begin(), mounts.end(), [&](const Mount& mount) {
        return mount.number == number && has_stopped(mount.options) &&
               !has_stopped(mount.system_options);
    });
}

std::vector<std::string> places_of_file(
    std::string_view mountinfo, std::string_view device, const std::string& path
) {
    std::vector<std::string> places;
    const auto root = escaped(path);
    if (mountinfo.find(root) == std::string_view::npos) {
        return places;
    }
    const auto mounts = parse_mounts(mountinfo);
    for (const auto& mount : mounts) {
        if (mount.device == device && mount.root == root &&
            !stands_in_its_place(mounts, mount.point, device, root)) {
            places.push_back(unescaped(mount.point));
        }
    }
    return places;
}

std::optional<MountedAlone> find_mounted_alone(const std::filesystem::path& file) {
    const auto own = parse_mounts(read_mountinfo());
    const auto number = mount_of(file);
    const auto mount = std::find_if(own.begin(), own.end(), [&](const Mount& each) {
        return each.number == number;
    });
    if (mount == own.end()) {
        return std::nullopt;
    }
    const auto path = unescaped(path_in_system(*mount, escaped(file.string())));
    for (const auto pid : list_processes()) {
        const auto text = read_mountinfo(fmt::format("/proc/{}", pid));
        const auto places = places_of_file(text, mount->device, path);
        if (!places.empty()) {
            return MountedAlone{pid, places.front()};
        }
    }
    return std::nullopt;
}

std::string describe(const MountedAlone& mounted) {
    return fmt::format(
        "is mounted as a single file at {} for process {}: the pours of that process go into a "
        "separate -wal there and never reach this journal",
        mounted.place,
        mounted.pid
    );
}

std::string upper_directory(std::string_view mountinfo, std::uint64_t number) {
    for (const auto& mount : parse_mounts(mountinfo)) {
        if (mount.number == number) {
            return value_of("upperdir", mount.system_options);
        }
    }
    return {};
}

bool is_on_memory_overlay(const std::filesystem::path& path) {
    std::error_code unknown;
    auto place = std::filesystem::absolute(path, unknown);
    while (kind_of_system(place) == 0 && place.has_relative_path()) {
        place = place.parent_path();
    }
    return kind_of_system(place) == OVERLAYFS_SUPER_MAGIC && is_in_memory(place);
}

bool is_in_memory(const std::filesystem::path& path) {
    auto system = kind_of_system(path);
    if (system == OVERLAYFS_SUPER_MAGIC) {
        system = kind_of_system(upper_directory(read_mountinfo(), mount_of(path)));
        if (system == 0) {
            return was_started_in_memory();
        }
    }
    return system == TMPFS_MAGIC || system == RAMFS_MAGIC;
}

bool is_read_only(const std::filesystem::path& directory) {
    struct statvfs system {};

    struct stat status {};

    if (::statvfs(directory.c_str(), &system) == 0 && (system.f_flag & ST_RDONLY) != 0) {
        return true;
    }
    if (::stat(directory.c_str(), &status) != 0) {
        return false;
    }
    return says_read_only(
        read_mountinfo(), fmt::format("{}:{}", major(status.st_dev), minor(status.st_dev))
    );
}

Error read_only_error(const std::filesystem::path& directory, const std::string& what) {
    if (says_shut_out(read_mountinfo(), mount_of(directory))) {
        return {
            ErrorKind::storage,
            "shut_out",
            what +
                ": a read-only mount or the service's sandbox keeps this program from writing "
                "there, although the file system is writable",
            fmt::format(
                "If `findmnt -T {}` shows `ro`, run `sudo mount -o remount,bind,rw` on that mount "
                "point. In any case run `sudo systemctl restart tapline-agent`, because the "
                "sandbox is set up when the service starts. If that doesn't help, run `sudo "
                "tapline-agent journal handover FILE`.",
                in_shell_quotes(directory.string())
            )};
    }
    return {
        ErrorKind::storage,
        "read_only",
        what + ": its file system can't be written",
        "Linux makes a file system read-only when a card fails: see dmesg. Copy the journal with "
        "its -wal, then reboot. If it happens again, change the card. If dmesg shows no error, "
        "somebody mounted it read-only: see findmnt."};
}

std::string mount_directory_advice(const std::filesystem::path& file, const MountedAlone& mounted) {
    const std::string saved = file.string() + ".saved";
    return fmt::format(
        "That -wal is deleted with the container, so save its pours first, while nobody pours: "
        "`sudo test ! -e {1} && sudo cp -p {0} {1} && sudo cp -p {2} {3} && sudo tapline-agent "
        "journal salvage {1}`. Then stop that program and mount the journal's directory in place "
        "of the file (docker: -v /home/tap:/app/data). After that, `status` says how to send the "
        "saved pours.",
        in_shell_quotes(file.string()),
        in_shell_quotes(saved),
        in_shell_quotes(fmt::format("/proc/{}/root{}-wal", mounted.pid, mounted.place)),
        in_shell_quotes(JournalPaths(saved).wal())
    );
}

void refuse_mounted_alone(const std::filesystem::path& file) {
    if (const auto mounted = find_mounted_alone(file)) {
        throw Error(
            ErrorKind::refused,
            "mounted_alone",
            fmt::format("{} {}", file.string(), describe(*mounted)),
            fmt::format("Nothing was changed. {}", mount_directory_advice(file, *mounted))
        );
    }
}

}  // namespace tapline::journal
