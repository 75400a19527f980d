#include "agent/journal/pours/side_files.hpp"

#include <cstdio>

#include <fcntl.h>
#include <unistd.h>

#include "agent/journal/file/journal_paths.hpp"
#include "common/strings.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

bool create_side_file(const std::string& path, std::string_view text) {
    const FileDescriptor file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600)
    );
    return file && write_all(file.get(), text);
}

bool remove_side_file(const std::string& path) {
    return ::access(path.c_str(), F_OK) != 0 || ::unlink(path.c_str()) == 0;
}

}  // namespace

std::string hold_marker_path(const std::filesystem::path& journal) {
    return JournalPaths(journal).hold();
}

bool set_hold_marker(const std::filesystem::path& journal, bool on_hold) {
    const std::string path = hold_marker_path(journal);
    return on_hold ? create_side_file(path, "") : remove_side_file(path);
}

bool has_hold_marker(const std::filesystem::path& journal) {
    return ::access(hold_marker_path(journal).c_str(), F_OK) == 0;
}

std::set<std::string> read_booked_ids(const std::filesystem::path& journal) {
    auto lines = split_at(try_read_file(JournalPaths(journal).booked()).value_or(""), '\n');
    lines.pop_back();  // It is empty, or a power cut has torn it.
    return {lines.begin(), lines.end()};
}

bool write_booked_ids(const std::filesystem::path& journal, const std::set<std::string>& ids) {
    const std::string path = JournalPaths(journal).booked();
    if (ids.empty()) {
        return remove_side_file(path);
    }
    const std::string draft = path + ".new";
    return create_side_file(draft, joined(ids, "\n") + "\n") &&
           ::rename(draft.c_str(), path.c_str()) == 0;
}

std::string read_failed_authorisations(const std::filesystem::path& journal) {
    return read_file_head(JournalPaths(journal).failing(), 100).value_or("");
}

bool write_failed_authorisations(const std::filesystem::path& journal, const std::string& text) {
    const std::string path = JournalPaths(journal).failing();
    return text.empty() ? remove_side_file(path) : create_side_file(path, text);
}

}  // namespace tapline::journal
