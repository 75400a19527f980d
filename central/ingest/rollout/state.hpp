// What central knows about user revisions: the published chain, the rollouts and the journals.
// Everywhere, an empty revision id means "before the first user revision".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/wire/user_revisions.hpp"

namespace tapline::rollout {

struct PublishedRevision {
    std::string id;
    std::string digest;
    std::string chain_digest;
    bool irreversible = false;
    std::string requires_central{};
    bool central_ready = true;  ///< false if requires_central has been downgraded since
    bool required_by_contract = false;
    std::string message{};
};

struct Pause {
    std::string at{};  ///< ISO 8601, UTC
    std::string by{};  ///< empty after a failure
    std::string reason{};
    std::string failed_device{};  ///< empty if an operator paused

    /// Central pauses only a rollback that a restore has brought back. Resuming it would downgrade
    /// journals that were upgraded again since.
    [[nodiscard]] bool is_outdated_rollback() const { return by == "central"; }
};

struct Rollout {
    std::int64_t id = 0;
    std::string target{};
    bool is_rollback = false;
    bool all_devices = false;
    std::set<std::string> devices{};
    std::set<std::string> skipped{};
    bool when_closed = false;
    std::int64_t successes = 0;
    std::string started_by{};
    std::string started_at{};  ///< ISO 8601, UTC
    std::optional<Pause> pause{};

    [[nodiscard]] bool includes(const std::string& device) const {
        return (all_devices || devices.contains(device)) && !skipped.contains(device);
    }
};

struct Plan {
    std::vector<PublishedRevision> chain;  ///< oldest first
    std::vector<Rollout> rollouts;         ///< those in force, newest first

    /// How many revisions are applied at `id`; nullopt if it isn't published.
    [[nodiscard]] std::optional<std::size_t> ordinal_of(std::string_view id) const;
    [[nodiscard]] std::string id_at(std::size_t ordinal) const;
    /// For people. It is the id unless that is random, and no other revision has the same message.
    [[nodiscard]] std::string title_of(const std::string& id) const;
    /// The reverse. Another text is returned as it is.
    [[nodiscard]] std::string id_of(const std::string& title) const;
    /// The ordinal that applied contracts require.
    [[nodiscard]] std::size_t minimum() const;
};

/// The last order that a journal got.
struct Attempt {
    std::int64_t id = 0;
    std::int64_t rollout_id = 0;  ///< 0 if it only brings the journal up to the minimum
    std::string target{};
    bool is_downgrade = false;
    std::optional<wire::AttemptState> state{};  ///< nullopt: no order, or a withdrawn one
    std::string code{};
    std::string message{};
    bool resumed_since = false;  ///< a rollout was started or resumed after its last change

    /// Whether the agent may be working on it.
    [[nodiscard]] bool is_open() const {
        return state == wire::AttemptState::running || state == wire::AttemptState::waiting;
    }

    bool operator==(const Attempt&) const = default;
};

/// One journal by its last hello, or an enrolled device that has no journal yet.
struct JournalState {
    std::string device;
    std::string bar{};
    std::string journal_id{};  ///< empty: the device has never sent a hello
    std::string last_seen{};   ///< ISO 8601, UTC; empty: never
    bool online = true;
    std::optional<bool> bar_open{};  ///< nullopt: its hours are unknown, or no rollout needs them
    bool has_report = false;         ///< its last hello named its revision
    bool accepts_remote = true;
    std::string head{};
    std::string chain_digest{};
    Attempt attempt{};
    bool is_replaced = false;  ///< its device has gone on with another journal
};

/// nullopt if the journal's revisions aren't the published ones.
[[nodiscard]] std::optional<std::size_t> applied_ordinal(
    const Plan& plan, const JournalState& journal
);

/// Whether the journal is above `ordinal`, or has an unfinished order that may leave it there.
[[nodiscard]] bool may_be_above(const Plan& plan, const JournalState& journal, std::size_t ordinal);

/// The id, or j0001 for the empty one.
[[nodiscard]] std::string display_name(std::string_view revision_id);

}  // namespace tapline::rollout
