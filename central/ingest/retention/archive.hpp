// Moves the receipts and histories of closed periods from the database into a file.
//
// Each batch deletes its rows, syncs them to the file, and then commits together with the file's
// new size. A later run cuts the file back to that size, so every row is in it exactly once.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::retention {

inline constexpr std::int64_t max_batch_rows = 50'000;

struct ArchiveRequest {
    std::filesystem::path file;       ///< if empty, period-N.jsonl in `directory`
    std::filesystem::path directory;  ///< is created if necessary
    std::int64_t batch_rows = 5'000;  ///< from 1 to max_batch_rows
    std::string who;
    std::string zone;  ///< for the daily takings of bars that have no time zone
};

struct ArchiveResult {
    std::int64_t period = 0;
    std::string ends_at;
    std::string file;
    std::map<std::string, std::int64_t> rows;  ///< that this run moved, by table
    std::int64_t kept_receipts = 0;            ///< of closed periods; they are still needed
};

/// It is safe to repeat. Throws Error{refused, "no_closed_period"}, and as ArchiveFile,
/// WriteTransaction and Books; the batches before the error stay archived.
ArchiveResult archive_closed_periods(pg::Session& session, const ArchiveRequest& request);

}  // namespace tapline::retention
