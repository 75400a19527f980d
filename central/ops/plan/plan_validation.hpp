// Checks that the database, files and steps of a change still match its plan.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/change.hpp"
#include "central/schema/catalog/cache.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"

namespace tapline::change {

/// Of PostgreSQL's words only the first line: the others quote rows, and a guest's phone number has
/// no business in a notice, or in a record that can't be changed.
[[nodiscard]] std::string strip_error_detail(std::string_view text);

struct DatabaseIdentity {
    std::string cluster;  ///< system identifier of the server
    std::string name;
};

[[nodiscard]] DatabaseIdentity identify(pg::Session& session);

/// False too where the change's record is damaged.
[[nodiscard]] bool is_of_one_database(const Change& change, const Plan& plan);

/// The recorded changes that were planned for the same database, the oldest first.
[[nodiscard]] std::vector<Change> changes_of_database(
    const std::filesystem::path& directory, const Plan& plan
);

/// Throws where nobody has said which database it is.
using Connect = std::function<pg::ConnectOptions()>;

/// Returns the newest change of the database, or of any database if this one is unreachable. An
/// open change takes precedence over later ones, because its rollback was interrupted.
[[nodiscard]] std::string default_change_id(const Connect& connect, const std::string& directory);

[[nodiscard]] bool has_table(pg::Session& session, const std::string& name);

/// Throws Error{refused, "other_database"} unless it is the one that the change was planned for.
void require_planned_database(pg::Session& session, const Plan& plan);

/// Of a run or a rollback: one at a time, whoever works from wherever. Throws Error{refused,
/// "change_busy"}.
class DatabaseLock {
  public:
    explicit DatabaseLock(const pg::ConnectOptions& connect);
    /// Whether a run or a rollback is at work in this database, wherever from.
    [[nodiscard]] static bool is_held(pg::Session& session);

  private:
    pg::Session session_;
};

/// "0002_x", of a step with transaction=off that was cut; empty: none is half done.
[[nodiscard]] std::string half_done_step(pg::Session& session);

/// The files that a change was planned with, as they are now.
[[nodiscard]] revision::LineageSet planned_files(const Plan& plan);

/// The same, for rehearsing and running. A newer release brings revisions of the lineage tapline
/// along, which nobody can remove and nobody has approved, so they are left out.
[[nodiscard]] revision::LineageSet files_to_run(const Plan& plan);

/// What runs and what it is, so that another file is another plan.
[[nodiscard]] std::vector<PlannedStep> step_keys(
    const revision::LineageSet& set, const std::vector<revision::PartStep>& steps
);

/// Every planned step is among the files, as it was.
[[nodiscard]] bool has_planned_steps(const Plan& plan, const revision::LineageSet& set);

/// The steps from `heads` to the plan's target. Throws as revision::plan_set.
[[nodiscard]] std::vector<revision::PartStep> steps_to_target(
    const Plan& plan, const revision::LineageSet& set, const revision::AppliedHeads& heads
);

/// Whether the plan leaves the bar's tables to its Alembic, and that has migrated them since.
[[nodiscard]] bool has_alembic_moved(pg::Session& session, const Plan& plan);

/// Whether revisions that were written after the plan count.
enum class NewerFiles { counted, left_out };

/// Of the plan's steps, from the database's heads on. nullopt: the database is at none of the
/// places that the plan passes, or the files have changed.
[[nodiscard]] std::optional<std::vector<revision::PartStep>> steps_to_do(
    const Plan& plan,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    NewerFiles newer = NewerFiles::counted
);

/// What is applied now; asks the version tables.
[[nodiscard]] revision::AppliedHeads heads_now(
    const revision::LineageSet& set, const pg::ConnectOptions& connect
);

[[nodiscard]] catalog::CheckOptions check_options(
    const Plan& plan, const pg::ConnectOptions& connect, catalog::Cache& catalogs
);

/// Whether what the plan accepts is in the database already; a run writes it first of all.
enum class Acceptance { written, planned };

/// Differences between what the schema is and what its revisions make. Accepted ones
/// don't count, nor what a stamp lets pass.
[[nodiscard]] std::vector<catalog::Finding> drift_of(
    const revision::LineageSet& set,
    const Plan& plan,
    const pg::ConnectOptions& connect,
    catalog::Cache& catalogs,
    Acceptance acceptance = Acceptance::written
);

[[nodiscard]] std::vector<std::string> drift_lines(const std::vector<catalog::Finding>& findings);

/// [change] smoke: each statement's first value has to be true. One line for each that isn't.
[[nodiscard]] std::vector<std::string> smoke_failures(
    const std::vector<std::string>& statements, const pg::ConnectOptions& connect
);

/// For SQL that the parser can't read: the bar's tables and views whose names occur in it.
[[nodiscard]] std::vector<std::string> tables_named_in(
    pg::Session& session, const std::string& statement
);

/// Reads a version of a record's statements.json. Returns nullopt if it is missing or damaged.
[[nodiscard]] std::optional<preflight::DryRun> read_statements(const std::filesystem::path& file);

}  // namespace tapline::change
