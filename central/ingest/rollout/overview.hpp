// How many journals are at each user revision, and why the others aren't at the target.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/rollout/decide.hpp"
#include "central/ingest/rollout/state.hpp"

namespace tapline::rollout {

enum class Progress {
    none,        ///< no rollout was started
    running,     ///< journals are migrating or queued
    paused,      ///< by an operator or by a failure
    waiting,     ///< nothing is migrating, but journals of this stage aren't at the target
    stage_done,  ///< the named devices are at the target or skipped
    done,        ///< all devices are at the target or skipped
};

[[nodiscard]] const char* to_string(Progress progress) noexcept;

struct RevisionCount {
    std::string revision;      ///< as display_name gives it
    std::int64_t devices = 0;  ///< one with several journals counts at the lowest
};

struct JournalStatus {
    JournalState journal;
    Reason reason = Reason::at_target;
};

struct Overview {
    Plan plan;
    Progress progress = Progress::none;
    std::string target{};          ///< of the newest rollout, by display_name; empty without one
    std::optional<Pause> pause{};  ///< of the newest paused rollout
    std::vector<RevisionCount> counts{};    ///< oldest first, then unpublished ones; none is 0
    std::vector<JournalStatus> journals{};  ///< by device; without retired and revoked ones

    [[nodiscard]] bool has(Reason reason) const;
    /// Whether a device may still get further by itself.
    [[nodiscard]] bool is_advancing() const;
};

[[nodiscard]] Overview summarize(Plan plan, std::vector<JournalState> journals);

/// Only reads, and opens no transaction. nullopt if the tables are missing or this role can't use
/// them, or if nothing is published and no journal has a user revision.
[[nodiscard]] std::optional<Overview> read_overview(pg::Session& session);

/// The same in a transaction of its own, and empty instead of nullopt.
[[nodiscard]] Overview read_snapshot(pg::Session& session);

}  // namespace tapline::rollout
