// What upgrade, downgrade and a change would run: each statement that would run, the locks it takes
// on tables that are there, how large those are and who uses them at this moment.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/lint/lock.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::preflight {

/// What would run, without its SQL.
[[nodiscard]] nlohmann::ordered_json steps_json(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
);

struct TableStats {
    std::int64_t bytes = 0;
    std::int64_t rows = 0;     ///< PostgreSQL's estimate; -1 before the first ANALYZE
    std::int64_t used_by = 0;  ///< other sessions that hold a lock on the table
};

struct TableLock {
    std::string table;
    lint::Lock lock = lint::Lock::none;
    std::optional<TableStats> stats{};  ///< absent if an earlier step creates the table
};

struct DryRunStatement {
    int line = 0;
    std::string sql;                  ///< abbreviated
    std::optional<std::string> text;  ///< absent only in the oldest records of changes
    std::string commits;              ///< only for people
    std::vector<TableLock> locks{};
    std::string grows_with{};
    std::optional<bool> commits_separately{};  ///< only in the plan of a change, since 0.2.0
};

struct DryRunStep {
    std::string id;
    revision::Direction direction = revision::Direction::upgrade;
    revision::LineageName lineage = revision::LineageName::app;
    std::vector<DryRunStatement> statements{};
    // The plan of a change adds these, because the revision files may be gone when it is reviewed.
    bool generated = false;
    std::optional<std::vector<std::string>> allowances{};
};

/// Its JSON is what `--dry-run` prints, and what a change stores as statements.json.
struct DryRun {
    std::vector<DryRunStep> steps;
    std::vector<std::string> current_after;
};

void to_json(nlohmann::ordered_json& json, const DryRun& run);
void from_json(const nlohmann::ordered_json& json, DryRun& run);

/// Throws what lint and pg::Session throw.
[[nodiscard]] DryRun dry_run(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
);
[[nodiscard]] nlohmann::ordered_json dry_run_json(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
);

[[nodiscard]] std::string dry_run_text(const nlohmann::ordered_json& json);

}  // namespace tapline::preflight
