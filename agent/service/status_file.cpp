#include "agent/service/status_file.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/spdlog.hpp"
#include "common/system/exclusive_lock.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::service {

namespace {

constexpr std::size_t max_files = 64;
constexpr std::size_t max_bytes = std::size_t{1024} * 1024;

FileDescriptor open_locked(const std::filesystem::path& path) {
    FileDescriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644));
    if (file && !lock_exclusively(file.get())) {
        file.reset();
        errno = EBUSY;
    }
    return file;
}

std::optional<FoundStatus> read_one(const std::filesystem::path& path) {
    const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
    if (!file) {
        return std::nullopt;
    }
    const bool alive = ::flock(file.get(), LOCK_SH | LOCK_NB) != 0;
    return FoundStatus{read_up_to(file.get(), max_bytes).value_or(""), alive};
}

}  // namespace

std::vector<std::filesystem::path> runtime_directories(const Environment& environment) {
    std::vector<std::filesystem::path> found;
    if (const auto given = environment("RUNTIME_DIRECTORY")) {
        found.emplace_back(given->substr(0, given->find(':')));
    }
    found.emplace_back("/run/tapline");
    if (const auto session = environment("XDG_RUNTIME_DIR")) {
        found.push_back(std::filesystem::path(*session) / "tapline");
    }
    found.emplace_back(fmt::format("/dev/shm/tapline-{}", ::geteuid()));
    return found;
}

bool usable_runtime_directory(const std::filesystem::path& directory) {
    ::mkdir(directory.c_str(), 0755);

    struct stat status {};

    if (::lstat(directory.c_str(), &status) != 0 || !S_ISDIR(status.st_mode)) {
        return false;
    }
    return status.st_uid == ::geteuid() && ::access(directory.c_str(), W_OK) == 0;
}

std::optional<StatusFile> StatusFile::open(
    const std::string& path, const std::string& name, const Environment& environment
) {
    std::vector<std::filesystem::path> candidates;
    if (!path.empty()) {
        candidates.emplace_back(path);
    } else {
        for (const auto& directory : runtime_directories(environment)) {
            if (usable_runtime_directory(directory)) {
                candidates.push_back(directory / fmt::format("agent-{}.json", name));
            }
        }
    }
    std::error_code why = std::make_error_code(std::errc::no_such_file_or_directory);
    for (const auto& file : candidates) {
        if (auto descriptor = open_locked(file)) {
            if (::ftruncate(descriptor.get(), 0) != 0) {  // what the one before said isn't ours
                spdlog::debug("the status file can't be emptied");
            }
            return StatusFile(std::move(descriptor));
        }
        why = std::error_code(errno, std::generic_category());
    }
    spdlog::warn(
        "the status file can't be opened ({}), so `tapline-agent status` can't see this agent",
        why.message()
    );
    return std::nullopt;
}

/// In place: after root became the journal's owner a new file couldn't be made any more. It never
/// gets shorter: a reader would meet the end of an earlier text behind this one.
void StatusFile::write(std::string text) {
    length_ = std::max(length_, text.size());
    text.resize(length_, ' ');
    if (::pwrite(descriptor_.get(), text.data(), text.size(), 0) !=
        static_cast<ssize_t>(text.size())) {
        spdlog::debug("the status file can't be written");
    }
}

std::vector<FoundStatus> find_status_files(
    const std::string& path, const Environment& environment
) {
    std::vector<std::filesystem::path> files;
    if (!path.empty()) {
        files.emplace_back(path);
    } else {
        for (const auto& directory : runtime_directories(environment)) {
            std::error_code unreadable;
            for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable)) {
                const std::string name = entry.path().filename().string();
                // RUNTIME_DIRECTORY usually repeats /run/tapline.
                if (name.starts_with("agent-") && name.ends_with(".json") &&
                    !std::ranges::contains(files, entry.path())) {
                    files.push_back(entry.path());
                }
            }
        }
    }
    std::vector<FoundStatus> found;
    for (const auto& file : files) {
        auto status = read_one(file);
        if (status && found.size() < max_files) {
            found.push_back(std::move(*status));
        }
    }
    return found;
}

}  // namespace tapline::service
