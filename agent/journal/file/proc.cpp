#include "agent/journal/file/proc.hpp"

#include <algorithm>
#include <sstream>

#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace fs = std::filesystem;

namespace {

std::vector<fs::path> numbered_entries(const fs::path& directory) {
    std::vector<fs::path> found;
    std::error_code gone;
    for (fs::directory_iterator at(directory, gone), end;
         !gone && at != end && found.size() < max_proc_entries;
         at.increment(gone)) {
        if (parse_integer(at->path().filename().string())) {
            found.push_back(at->path());
        }
    }
    return found;
}

}  // namespace

std::vector<std::int64_t> list_processes(const fs::path& proc) {
    std::vector<std::int64_t> pids;
    for (const fs::path& entry : numbered_entries(proc)) {
        pids.push_back(*parse_integer(entry.filename().string()));
    }
    std::ranges::sort(pids);
    return pids;
}

std::vector<Descriptor> list_descriptors(const fs::path& process) {
    std::vector<Descriptor> found;
    for (const fs::path& link : numbered_entries(process / "fd")) {
        std::error_code gone;
        found.push_back({link, fs::read_symlink(link, gone).string()});
    }
    return found;
}

bool has_open(const fs::path& process, const FileKey& file) {
    return std::ranges::any_of(numbered_entries(process / "fd"), [&](const fs::path& link) {
        return key_of(link) == file;
    });
}

std::string read_mountinfo(const fs::path& process) {
    constexpr std::size_t max_bytes = std::size_t{16} << 20U;
    return read_file_head(process / "mountinfo", max_bytes).value_or("");
}

std::vector<Mount> parse_mounts(std::string_view mountinfo) {
    std::vector<Mount> mounts;
    for (const std::string& line : split_at(mountinfo, '\n')) {
        std::istringstream words(line);
        Mount mount;
        std::string skipped;
        if (words >> mount.number >> skipped >> mount.device >> mount.root >> mount.point >>
            mount.options) {
            while (words >> skipped && skipped != "-") {
            }
            words >> mount.type >> mount.source;
            mount.system_options = line.substr(line.rfind(' ') + 1);
            mounts.push_back(std::move(mount));
        }
    }
    return mounts;
}

}  // namespace tapline::journal
