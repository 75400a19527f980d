// During a hold central accepts no pours, and taps keep them. A hold is a row in tapline.hold.
// Every settling transaction checks for it after taking the hold's advisory lock in shared mode, so
// acquiring that lock exclusively proves that no instance is settling.
//
// A pause is a hold that doesn't expire. Its ends_at is in the year 9999, so that every release
// obeys it. It keeps its deadline, at which a frozen role is released.
//
// Errors besides pg::Session's:
//   refused/"hold_open"       there is one already
//   refused/"no_space"        a controller would run out of room before the end: NoSpace
//   refused/"not_drained"     settling didn't come to an end within the limit; the hold stands
//   refused/"role_not_frozen" the role is our own, a superuser, or isn't there
//   refused/"no_hold"         there is none to close
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/hold/owner.hpp"
#include "common/error.hpp"

namespace tapline::hold {

inline constexpr std::chrono::seconds longest{24 * 3'600};
inline constexpr std::chrono::seconds longest_spread{3'600};
inline constexpr std::chrono::seconds drain_limit{60};
inline constexpr std::chrono::seconds away_after{600};  ///< ten heartbeats

struct OpenOptions {
    std::string reason;
    std::chrono::seconds length{1'800};
    /// Over which the journals come back after the end; nullopt: a second for 50 of them, two
    /// minutes at most.
    std::optional<std::chrono::seconds> spread;
    std::string freeze_role;  ///< empty: none
    bool despite_space = false;
    std::string who;
    Owner owner{};  ///< a change needs no `reason`
};

/// One journal, as its controller last reported.
struct Keeper {
    std::string controller;
    std::string journal;
    std::int64_t depth = 0;                      ///< pours not acked
    std::optional<std::int64_t> buffer_seconds;  ///< how long it can go on; absent: it didn't say
    std::int64_t seen_seconds = 0;               ///< ago
    bool told = false;                           ///< has said hello since the hold began
    std::int64_t heartbeat_s = 0;                ///< 0 unless its link is metered

    /// Nobody drains it anyway, so a hold costs it nothing and needn't wait for it.
    [[nodiscard]] bool is_away() const noexcept {
        return seen_seconds > away_after.count() + heartbeat_s;
    }
};

/// Refused, with the journals that would be full.
class NoSpace : public Error {
  public:
    explicit NoSpace(std::vector<Keeper> full);

    [[nodiscard]] const std::vector<Keeper>& full() const noexcept { return full_; }

  private:
    std::vector<Keeper> full_;
};

struct Hold {
    std::int64_t id = 0;
    std::string reason;
    std::string opened_by;
    std::string opened_at;  ///< ISO 8601, UTC
    std::string ends_at;
    std::int64_t left_seconds = 0;
    bool drained = false;
    std::string frozen_role;  ///< empty once it is released
    Owner owner{};
    bool paused = false;
    std::string deadline{};  ///< ISO 8601, UTC; empty: there is none
};

struct Summary {
    Owner owner;
    std::string reason;
    bool paused = false;
    bool overdue = false;  ///< its deadline has passed
};

/// Sessions of the role in this database, and the SQL that would freeze it.
struct Freeze {
    std::vector<std::string> statements;
    std::int64_t sessions = 0;
};

/// Throws role_not_frozen.
[[nodiscard]] Freeze plan_freeze(pg::Session& session, const std::string& role);

/// Journals of controllers that are here and would be full before `length` has passed. Those whose
/// room isn't known aren't among them.
[[nodiscard]] std::vector<Keeper> short_of_space(pg::Session& session, std::chrono::seconds length);

/// Records it, freezes the role, and waits until nothing settles. A run killed after the first
/// COMMIT leaves a hold that `close` or its time ends.
Hold open(pg::Session& session, const OpenOptions& options);

/// Makes the open hold of this owner last for `length` from now, and waits as open does.
/// Closing it and opening another would let writers in between. nullopt: there is no such hold.
/// A pause stays one, and its role is frozen again.
[[nodiscard]] std::optional<Hold> take_over(pg::Session& session, const OpenOptions& options);

/// Turns this owner's hold into a pause; keep_frozen also removes its deadline. Returns false if
/// there is no such hold.
[[nodiscard]] bool pause(pg::Session& session, const Owner& owner, bool keep_frozen);

/// The hold that hasn't been closed, even if it has expired. The gateway's role may call this.
[[nodiscard]] std::optional<Summary> peek(pg::Session& session);

/// Releases the frozen role once the deadline has passed. Before t0018 the gateway's role can't,
/// and gets a warning if a role may have been left read-only. Returns "" if all is well.
[[nodiscard]] std::string enforce_deadline(pg::Session& session);

/// The SQL that undoes the freeze of the open hold; empty if nothing is frozen.
[[nodiscard]] std::string thaw_statement(pg::Session& session);

/// nullopt: none is open. One whose time is over is closed by this, and its role given back.
[[nodiscard]] std::optional<Hold> current(pg::Session& session);

/// Unlike current(), this neither locks nor writes.
[[nodiscard]] std::optional<DecodedReason> current_reason(pg::Session& session);

/// Without what was written off or shut out: no hold waits for that.
[[nodiscard]] std::vector<Keeper> keepers(pg::Session& session);
/// The same for these controllers only.
[[nodiscard]] std::vector<Keeper> keepers_of(
    pg::Session& session, const std::vector<std::string>& controllers
);

/// For who still works: a hold that would end within `least` lasts `more` from now on. False: it
/// isn't near its end, or none is open any more.
bool prolong(pg::Session& session, std::chrono::seconds least, std::chrono::seconds more);

/// Ends the open hold, or gives back what one whose time is over has frozen. Throws no_hold.
Hold close(pg::Session& session, const std::string& who);

}  // namespace tapline::hold
