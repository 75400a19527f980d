#include "agent/doctor/look.hpp"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <fmt/format.h>

#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/proc.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace fs = std::filesystem;

namespace tapline::doctor {

namespace {

constexpr std::size_t max_bytes = std::size_t{64} * 1024;
constexpr std::size_t max_entries = 64;

bool holds_another(const fs::path& process, const fs::path& file, ino_t inode) {
    for (const auto& [link, target] : journal::list_descriptors(process)) {
        if (target == file.string() + " (deleted)") {
            return true;
        }

        struct stat open {};

        if (target == file.string() && ::stat(link.c_str(), &open) == 0 && open.st_ino != inode) {
            return true;
        }
    }
    return false;
}

}  // namespace

fs::path Look::at(const std::string& path) const {
    return root_ / fs::path(path).relative_path();
}

bool Look::exists(const std::string& path) const {
    std::error_code unreadable;
    return fs::exists(at(path), unreadable);
}

std::optional<std::string> Look::text(const std::string& path) const {
    const FileDescriptor file(::open(at(path).c_str(), O_RDONLY | O_CLOEXEC));
    if (!file) {
        return std::nullopt;
    }
    return read_up_to(file.get(), max_bytes).value_or("");
}

std::optional<std::int64_t> Look::number(const std::string& path) const {
    const auto found = text(path);
    if (!found) {
        return std::nullopt;
    }
    char* end = nullptr;
    const auto value = std::strtoll(found->c_str(), &end, 0);
    return end == found->c_str() ? std::nullopt : std::optional<std::int64_t>(value);
}

std::vector<fs::path> Look::each(const std::string& directory, const std::string& file) const {
    std::vector<fs::path> found;
    std::error_code absent;
    for (const auto& entry : fs::directory_iterator(at(directory), absent)) {
        if (fs::exists(entry.path() / file, absent) && found.size() < max_entries) {
            found.push_back(fs::path(directory) / entry.path().filename());
        }
    }
    std::sort(found.begin(), found.end());
    return found;
}

std::vector<FileLockSeen> Look::locks(const struct stat& file) const {
    const auto device =
        fmt::format("{:02x}:{:02x}:{}", ::major(file.st_dev), ::minor(file.st_dev), file.st_ino);
    const auto inode = fmt::format(":{}", file.st_ino);
    std::vector<FileLockSeen> found;
    std::istringstream lines(text("/proc/locks").value_or(""));
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        std::string number;
        std::string kind;
        std::string mode;
        std::string access;
        std::string name;
        FileLockSeen lock;
        words >> number >> kind >> mode >> access >> lock.pid >> name >> lock.first >> lock.last;
        lock.exclusive = access == "WRITE";
        const bool same_file =
            name == device || (name.ends_with(inode) && has_open(lock.pid, file));
        if (words && kind == "POSIX" && same_file) {
            found.push_back(lock);
        }
    }
    return found;
}

bool Look::has_open(std::int64_t pid, const struct stat& file) const {
    return journal::has_open(at(fmt::format("/proc/{}", pid)), {file.st_dev, file.st_ino});
}

std::optional<std::string> Look::removed_file(std::int64_t pid, const fs::path& file) const {
    const auto process = fmt::format("/proc/{}", pid);
    for (const auto& [link, target] : journal::list_descriptors(at(process))) {
        if (target == file.string() + " (deleted)") {
            return process + "/fd/" + link.filename().string();
        }
    }
    return std::nullopt;
}

std::vector<std::int64_t> Look::processes() const {
    return journal::list_processes(at("/proc"));
}

std::string Look::process(std::int64_t pid) const {
    return journal::describe_process(pid, text(fmt::format("/proc/{}/cmdline", pid)).value_or(""));
}

std::vector<std::int64_t> Look::holders_of_another(const fs::path& file) const {
    struct stat now {};

    const ino_t inode = ::stat(file.c_str(), &now) == 0 ? now.st_ino : 0;
    std::vector<std::int64_t> found;
    for (const auto pid : processes()) {
        if (holds_another(at(fmt::format("/proc/{}", pid)), file, inode)) {
            found.push_back(pid);
        }
    }
    return found;
}

}  // namespace tapline::doctor
