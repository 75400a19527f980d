// Keeps tapline.decision in a file beside the backups, so that a refund, write-off, revocation,
// removed account, erasure or keg change outlives the database (docs/reference/gaps.md#decisions).
#pragma once

#include <cstddef>
#include <filesystem>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::decisions {

inline constexpr const char* file_suffix = ".decisions";
inline constexpr std::size_t max_file_bytes = 256U << 20U;

[[nodiscard]] std::filesystem::path file_of(
    const std::filesystem::path& backups, const std::string& database
);

/// Adds the decisions of a file's text that the database lacks, and marks them as lost. It ignores
/// those of another bar. Throws Error{data, "decisions_file"}.
void import_decisions(pg::Session& session, const std::string& text);

/// Whether a file's text has any decision of that database. Throws as import_decisions().
[[nodiscard]] bool has_decisions_of(const std::string& text, const std::string& database);

/// Makes the file and the table agree.
class DecisionKeeper {
  public:
    explicit DecisionKeeper(std::filesystem::path backups) : backups_(std::move(backups)) {}

    /// It costs one query if nothing has changed since the last call, and does nothing before the
    /// database's first backup. Call it outside a transaction.
    void keep(pg::Session& session);

  private:
    std::filesystem::path backups_;
    std::string kept_state_;
};

}  // namespace tapline::decisions
