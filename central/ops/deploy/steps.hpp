// The order in which a deployment migrates PostgreSQL and the journals. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/ingest/rollout/publish.hpp"

namespace tapline::deploy {

enum class StepKind {
    postgresql,  ///< one change, or one upgrade outside production
    alembic,     ///< waits for the bar's own Alembic
    journals,    ///< one rollout
    fleet,       ///< waits until no journal blocks a contract
};

[[nodiscard]] const char* to_string(StepKind kind) noexcept;

struct Step {
    StepKind kind = StepKind::postgresql;
    std::string target;  ///< empty: that of the change which has begun
    std::vector<std::string> revisions{};
    bool is_contract = false;
    std::vector<std::string> removed{};  ///< what the taps' programs must no longer use
    /// It waits for, or is, a contract on a side branch. No other step needs it.
    bool is_retirement = false;
    bool is_left_over = false;        ///< a retirement that an earlier deployment began
    bool needs_updated_taps = false;  ///< it waits for a contract that drops a retired column
};

struct State {
    revision::IdSet applied{};  ///< of both PostgreSQL lineages
    std::size_t released = 0;   ///< how many journal revisions are rolled out to all devices
    bool manages_app = true;    ///< false if the bar keeps its own Alembic
    revision::IdSet dropped{};  ///< journal revisions whose columns Alembic has removed
};

/// Contracts come as late as the requirements allow. Throws Error{usage, "requirement_cycle"}.
[[nodiscard]] std::vector<Step> plan_steps(const rollout::Publication& files, State state);

/// The messages of the journal revisions that a deployment would roll out.
[[nodiscard]] std::vector<std::string> pending_journal_revisions(
    const rollout::Publication& files, std::size_t released
);

/// What a journal revision takes away, and the column that it retires.
[[nodiscard]] std::vector<std::string> retired_names(const revision::Revision& file);

/// A line for each pending removal that later revisions would have to wait for.
[[nodiscard]] std::string removal_warnings(const rollout::Publication& files, const State& state);

/// The file of one of the step's revisions; nullptr if there is none.
[[nodiscard]] const revision::Revision* find_file(
    const rollout::Publication& files, const Step& step, const std::string& id
);

}  // namespace tapline::deploy
