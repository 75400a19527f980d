#include "common/revision/directory.hpp"

#include <algorithm>
#include <cerrno>
#include <exception>
#include <iterator>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/foreign_markers.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::revision {
namespace {

namespace fs = std::filesystem;

[[noreturn]] void fail(const fs::path& path, const std::string& reason) {
    throw Error(
        ErrorKind::usage,
        "revision_directory",
        fmt::format("revision files can't be read from {}: {}", path.string(), reason),
        "check the path and its permissions; the directory holds <id>_<words>.sql files"
    );
}

/// Names of the revision files, in order. Not paths: those compare part by part, which shows with
/// a thousand files.
std::vector<std::string> list(const fs::path& directory) {
    std::vector<std::string> names;
    std::error_code error;
    fs::directory_iterator entries(directory, error);
    while (!error && entries != fs::directory_iterator()) {
        std::string name = entries->path().filename().string();
        if (!name.starts_with('.') && name.ends_with(".sql") && entries->is_regular_file(error)) {
            names.push_back(std::move(name));
        }
        if (names.size() > max_files) {
            fail(directory, fmt::format("more than {} files", max_files));
        }
        if (!error) {
            entries.increment(error);
        }
    }
    if (error) {
        fail(directory, error.message());
    }
    std::sort(names.begin(), names.end());
    return names;
}

[[noreturn]] void fail_errno(const fs::path& path) {
    fail(path, std::generic_category().message(errno));
}

/// From the opened directory: a thousand walks down the same path show.
std::string read(int directory, const fs::path& path, const std::string& name) {
    const FileDescriptor file(::openat(directory, name.c_str(), O_RDONLY | O_CLOEXEC));

    struct stat facts {};

    if (!file || fstat(file.get(), &facts) != 0) {
        fail_errno(path / name);
    }
    const auto size = static_cast<std::size_t>(facts.st_size);
    if (size > max_file_bytes) {
        fail(
            path / name, fmt::format("the file has {} bytes; the limit is {}", size, max_file_bytes)
        );
    }
    auto bytes = read_up_to(file.get(), size);
    if (!bytes) {
        fail_errno(path / name);
    }
    if (bytes->size() < size) {
        fail(path / name, "it became shorter while it was read");
    }
    return std::move(*bytes);
}

}  // namespace

std::vector<SourceFile> read_directory(const std::filesystem::path& directory) {
    const FileDescriptor opened(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!opened) {
        fail_errno(directory);
    }
    std::vector<SourceFile> files;
    for (std::string& name : list(directory)) {
        std::string bytes = read(opened.get(), directory, name);
        files.push_back({std::move(name), std::move(bytes)});
        refuse_mixed_directions(files.back());
    }
    return files;
}

std::vector<SourceFile> from_embedded(std::span<const EmbeddedFile> files) {
    std::vector<SourceFile> result;
    for (const EmbeddedFile& file : files) {
        result.push_back({std::string(file.name), std::string(file.body)});
    }
    return result;
}

namespace {

constexpr std::size_t worth_a_thread = 200;  // files

std::vector<Revision> parse_some(std::span<const SourceFile> files, Dialect dialect) {
    std::vector<Revision> revisions;
    revisions.reserve(files.size());
    for (const SourceFile& file : files) {
        revisions.push_back(parse(file, dialect));
    }
    return revisions;
}

}  // namespace

Lineage load(const std::vector<SourceFile>& files, Dialect dialect, const IdSet& elsewhere) {
    const std::span<const SourceFile> all(files);
    if (all.size() < worth_a_thread) {
        return Lineage(parse_some(all, dialect), elsewhere);
    }
    const std::size_t half = all.size() / 2;
    std::vector<Revision> second;
    std::exception_ptr failure;
    // Not std::async: the ARMv6 library has no futures.
    std::jthread other([&] {
        try {
            second = parse_some(all.subspan(half), dialect);
        } catch (...) {
            failure = std::current_exception();
        }
    });
    // Throws first when both would: the error names the first bad file.
    std::vector<Revision> revisions = parse_some(all.first(half), dialect);
    other.join();
    if (failure) {
        std::rethrow_exception(failure);
    }
    revisions.reserve(all.size());
    std::move(second.begin(), second.end(), std::back_inserter(revisions));
    return Lineage(std::move(revisions), elsewhere);
}

}  // namespace tapline::revision
