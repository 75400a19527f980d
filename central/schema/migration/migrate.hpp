// Upgrades and downgrades with their preflight checks. Warnings and lint findings go to `log`.
#pragma once

#include <iosfwd>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/catalog/schema_recorder.hpp"
#include "central/schema/migration/scope.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::migration {

struct Request {
    revision::Direction direction = revision::Direction::upgrade;
    std::string target;
    bool discard_rows = false;  ///< Lets a downgrade drop tables that hold rows.
    bool is_rehearsed = false;  ///< It has passed production's lint gate, which times the locks.
    /// On a dev database, an upgrade shows this function what it would have to revert first, and
    /// goes on if it returns true. Without it, edited and vanished revisions are refused.
    std::function<bool(const std::string& effect)> allows_revert{};
};

/// One upgrade or downgrade. It needs the files only in run(), so they can be read while it
/// connects.
class Migration {
  public:
    /// Connects. Throws Error{refused, "production"}.
    Migration(Scope scope, Request request, revision::RunOptions run, std::ostream& log);
    Migration(const Migration&) = delete;
    Migration& operator=(const Migration&) = delete;

    /// Marks an empty database as dev. Throws Error{refused, "unstamped" | "lint" |
    /// "rows_would_go"} and the errors of revision::Runner.
    [[nodiscard]] revision::RunReport run(revision::LineageSet set);

    /// Returns those that run() was given.
    [[nodiscard]] const revision::LineageSet& lineages() const noexcept { return set_; }

    [[nodiscard]] pg::Session& session() noexcept { return runner_.session(); }

  private:
    [[nodiscard]] revision::RunOptions with_gates(revision::RunOptions run);
    [[nodiscard]] revision::RunReport run_to_target();
    [[nodiscard]] std::optional<revision::RunReport> run_from_stored_files();
    void begin_recording(
        const revision::AppliedHeads& applied, const std::vector<revision::PartStep>& steps
    );
    void try_recording(const std::function<void()>& work);

    Scope scope_;
    Request request_;
    std::ostream& log_;
    revision::LineageSet set_;
    bool is_new_ = false;
    bool beside_alembic_ = false;
    std::optional<catalog::SchemaRecorder> recorder_;
    revision::Runner runner_;
};

/// Runs the same checks, also on production, and returns preflight::dry_run_json().
[[nodiscard]] nlohmann::ordered_json dry_run(
    const Scope& scope,
    const revision::LineageSet& files,
    const Request& request,
    revision::RunOptions run,
    std::ostream& log
);

/// Returns a psql script for the range in `request.target`. Needs no database.
[[nodiscard]] std::string generate_script(
    const revision::LineageSet& set, const Request& request, std::ostream& log
);

}  // namespace tapline::migration
