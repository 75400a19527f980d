#include "central/ops/rebuild/storage.hpp"

#include <chrono>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::rebuild {

namespace {

namespace fs = std::filesystem;

constexpr std::chrono::hours max_download_time{12};
constexpr std::size_t max_listing_bytes = 16U << 20U;

std::string run_rclone(const Storage& storage, std::vector<std::string> arguments) {
    if (!storage.rclone_config.empty()) {
        arguments.insert(arguments.begin(), "--config=" + storage.rclone_config.string());
    }
    arguments.insert(arguments.begin(), {"/usr/bin/env", "rclone"});
    const ChildEnd end = run_tool(arguments, max_download_time, max_listing_bytes);
    if (end.exit_code != 0 || end.truncated) {
        throw Error(
            ErrorKind::unreachable,
            "fetch_failed",
            fmt::format(
                "rclone can't read {}: {}",
                printable(storage.place),
                printable_message(std::string(trimmed(end.err)), 400)
            ),
            "install rclone, and run this in the directory that has your rclone.conf"
        );
    }
    return end.out;
}

}  // namespace

bool Storage::is_remote() const {
    std::error_code unreadable;
    return place.find(':') < place.find('/') && !fs::exists(place, unreadable);
}

std::vector<std::string> Storage::list() const {
    if (is_remote()) {
        return split_at(trimmed(run_rclone(*this, {"lsf", "--files-only", "--", place})), '\n');
    }
    std::error_code ignored;  // list_directory() reports it
    std::vector<std::string> names;
    for (const fs::path& file : fs::is_regular_file(place, ignored) ? std::vector<fs::path>{place}
                                                                    : list_directory(place)) {
        names.push_back(file.filename());
    }
    return names;
}

fs::path Storage::fetch(const std::string& name) const {
    if (!is_remote()) {
        return fs::absolute(fs::is_directory(place) ? fs::path(place) / name : fs::path(place));
    }
    if (!fs::exists(downloads / name)) {
        make_secret_directory(downloads);
        const char* slash = place.ends_with(':') || place.ends_with('/') ? "" : "/";
        run_rclone(*this, {"copy", "--", place + slash + name, downloads.string()});
    }
    return downloads / name;
}

}  // namespace tapline::rebuild
