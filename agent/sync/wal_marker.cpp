#include "agent/sync/wal_marker.hpp"

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/owner.hpp"
#include "common/error.hpp"
#include "common/parse_integer.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::sync {

namespace {

std::string wal_marker_path(const std::string& file) {
    return journal::JournalPaths(journal::real_journal_path(file)).left_wal();
}

}  // namespace

void write_wal_marker(const std::string& journal, Seq max_seq) {
    try {
        replace_file(wal_marker_path(journal), std::to_string(max_seq) + "\n");
    } catch (const Error& failure) {
        spdlog::warn("{}", failure.what());
    }
}

std::optional<Seq> read_wal_marker(const std::string& journal) {
    constexpr std::size_t max_marker_bytes = 32;
    const auto text = try_read_file(wal_marker_path(journal), max_marker_bytes).value_or("");
    return parse_integer(trimmed(text));
}

}  // namespace tapline::sync
