#include "agent/journal/pours/oversized_rows.hpp"

#include <string>
#include <system_error>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/spdlog.hpp"
#include "common/system/secret_file.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

OversizedRows find_oversized_rows(const std::filesystem::path& real_journal) {
    OversizedRows rows;
    rows.directory = JournalPaths(real_journal).oversized();
    std::uintmax_t total_bytes = 0;
    for (const auto& file : list_directory(rows.directory)) {
        std::error_code removed;
        const auto bytes = std::filesystem::file_size(file, removed);
        total_bytes += removed ? 0 : bytes;
        rows.count += file.extension() == ".json" ? 1 : 0;
    }
    rows.full = total_bytes >= max_oversized_bytes;
    return rows;
}

void save_oversized_row(const std::filesystem::path& real_journal, const RawPour& row) {
    std::string reason;
    try {
        const auto saved = find_oversized_rows(real_journal);
        // A replaced journal can use the same seq for another pour.
        const auto hash = to_hex(next_hash(RowHash{}, row)).substr(0, 8);
        const auto file = saved.directory / fmt::format("{}-{}.json", row.seq, hash);
        std::error_code unreadable;
        if (std::filesystem::exists(file, unreadable)) {
            return;
        }
        if (!saved.full) {
            make_secret_directory(saved.directory);
            write_secret_file(file, wire::encode_row(row));
            return;
        }
        reason = saved.directory.string() + " is full";
    } catch (const Error& failure) {
        reason = printable(failure.what());
    }
    spdlog::error(
        "{}: pour {} has values that are too large to send, and they will be lost when it is "
        "pruned: {}",
        real_journal.string(),
        row.seq,
        reason
    );
}

}  // namespace tapline::journal
