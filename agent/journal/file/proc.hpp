// Reads the lists of /proc. What can't be read, or disappears meanwhile, is left out.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/file_key.hpp"

namespace tapline::journal {

/// No list of processes or descriptors is longer.
inline constexpr std::size_t max_proc_entries = 4'096;

/// Returns the pids in ascending order.
[[nodiscard]] std::vector<std::int64_t> list_processes(const std::filesystem::path& proc = "/proc");

/// A process's descriptor, such as /proc/812/fd/5, by which even a removed file can be read.
struct Descriptor {
    std::filesystem::path link;
    std::string target;  ///< " (deleted)" follows the name of a removed file
};

/// `process` is a directory such as /proc/812.
[[nodiscard]] std::vector<Descriptor> list_descriptors(const std::filesystem::path& process);
[[nodiscard]] bool has_open(const std::filesystem::path& process, const FileKey& file);

/// A line of mountinfo (proc_pid_mountinfo(5)). Paths are as the kernel writes them, where a space
/// is \040.
struct Mount {
    std::uint64_t number = 0;
    std::string device;  ///< "major:minor"
    std::string root;    ///< the part of the file system that is mounted
    std::string point;
    std::string options;
    std::string type;
    std::string source;
    std::string system_options;  ///< those of the file system itself
};

[[nodiscard]] std::string read_mountinfo(const std::filesystem::path& process = "/proc/self");
[[nodiscard]] std::vector<Mount> parse_mounts(std::string_view mountinfo);

}  // namespace tapline::journal
