// Builds a plan (steps, target database and obstacles) without running it.
#pragma once

#include <string>
#include <vector>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/settings.hpp"
#include "common/error.hpp"

namespace tapline::change {

/// As its author asks for it.
struct PlanRequest {
    std::string title;  ///< empty: the revisions' messages
    std::string target = "heads";
    std::string files;  ///< directory; empty: the built-in revisions
    std::vector<std::string> stamp;
    std::vector<std::string> accept;  ///< "OBJECT=REASON"
    std::string from;                 ///< as PostgreSQL reads times
    std::string until;
    bool keep_alembic = false;  ///< from now on, leave the bar's tables to its own Alembic
    std::string replaces;       ///< an open change that the caller abandons in favour of this one

    // Only `deploy` sets these.
    bool only_own = false;  ///< it leaves the bar's lineage out, also if it accepts differences
    bool by_deploy = false;
    std::vector<PlannedJournal> journals{};
    /// The change ends as State::split instead of running, so the fleet needn't be ready for it.
    bool is_whole_deployment = false;
    std::vector<std::string> approved_in{};  ///< split changes whose approvals may count for it
};

/// The schema doesn't match the revision that is to be stamped.
class SchemaMismatch : public Error {
  public:
    SchemaMismatch(const Error& error, std::vector<catalog::Finding> findings)
        : Error(error), findings_(std::move(findings)) {}

    [[nodiscard]] const std::vector<catalog::Finding>& findings() const noexcept {
        return findings_;
    }

  private:
    std::vector<catalog::Finding> findings_;
};

struct Planned {
    Plan plan;
    preflight::DryRun statements;
    std::string sql;
};

/// Throws Error{usage} for an unreadable time, or a window that is over.
[[nodiscard]] Window read_window(
    pg::Session& session, const std::string& from, const std::string& until
);

[[nodiscard]] bool is_window_open(pg::Session& session, const Window& window);

/// directory: of the changes; call it with their Lock. Throws Error{refused} for what could never
/// run, and Error{usage} for what can't be read.
[[nodiscard]] Planned make_plan(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const std::string& directory,
    PlanRequest request
);

/// The plan of a change that has begun, with these files in place of its own. It keeps where the
/// change began, and what the earlier statements may have written.
[[nodiscard]] Planned plan_again(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const Plan& plan,
    const revision::LineageSet& set
);

}  // namespace tapline::change
