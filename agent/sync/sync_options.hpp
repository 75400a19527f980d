// The settings of a Syncer, and the hooks through which it has the file worked on.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include <boost/asio/any_io_executor.hpp>

#include "agent/sync/order_runner.hpp"
#include "agent/sync/upkeep.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"
#include "common/wire/wire.hpp"

namespace tapline::sync {

/// How a journal is raised once central is ready for it; all empty: it never is.
struct Raising {
    /// The revision to raise one at `current` to; empty: it stays. Pure.
    std::function<std::string(const std::string& current, const std::string& central)> target;
    /// Keeps for offline verbs what central said; on the storage thread.
    std::function<void(
        const std::string& central,
        const std::string& minimum,
        const std::optional<wire::UserRevisionDirectives>& user
    )>
        remember;
    /// Raises the file, which is closed meanwhile; blocks on `thread`. Throws what migrating
    /// throws.
    std::function<void(const std::string& target)> run;
    /// Steps the journal of a newer agent down to what this program knows; else as `run`. Tells the
    /// revision.
    std::function<std::string()> lower;
    boost::asio::any_io_executor thread;
    std::chrono::milliseconds again_after{3'600'000};  ///< when it failed
    std::chrono::milliseconds limit{3'600'000};        ///< the backup of a large file takes long
};

/// What is done about a damaged journal; all empty: it is only reported.
struct Mending {
    /// Salvages the file, which is closed meanwhile; blocks on `thread`. Tells in words what it
    /// did. Throws what salvaging throws.
    std::function<std::string()> run;
    /// Looks for damage beside a journal that is open; blocks on `thread`. Empty: none found. At
    /// once after an unclean stop, else `first_check` after the opening, and every `check_period`:
    /// a card fails under a running agent too, and SQLite tells only of pages that it reads.
    std::function<std::string()> check;
    /// Takes back a table that the tap's program has migrated; otherwise as `run`. Returns false if
    /// the unknown shape has another cause.
    std::function<bool()> take_back;
    /// Ends a running check or take_back; nullptr: it can't be. From any thread.
    std::function<void()> stop_check;
    std::chrono::milliseconds first_check{600'000};
    std::chrono::milliseconds check_period{86'400'000};
    boost::asio::any_io_executor thread;
    std::chrono::milliseconds again_after{3'600'000};  ///< when it couldn't be mended
    std::chrono::milliseconds limit{3'600'000};        ///< a large file takes long
};

/// How a journal that was put back is opened without delay. Until it is open, a second removal
/// would lose its new pours. All empty: it is opened after the usual pauses.
struct Reopening {
    /// Whether the path names no file; on the storage thread.
    std::function<bool()> is_missing;
    /// Whether it names a completely written copy; on the storage thread, while nothing is open.
    std::function<bool()> is_whole_copy;
    /// Makes the request in flight fail.
    std::function<void()> abandon_request;
};

struct SyncOptions {
    std::string file;  ///< for people; the Store knows how to open it
    std::string controller;
    std::string agent_version;
    std::string fingerprint;
    UpkeepRules upkeep;
    BackoffLimits backoff;
    std::uint64_t seed = 0;  ///< of the jitter
    std::chrono::milliseconds request_deadline{30'000};
    std::chrono::milliseconds reopen_pause{5'000};
    /// Before the first hello: an agent that was restarted often in a row gives central room.
    std::chrono::milliseconds first_pause{};
    /// How often central is asked again while an operator has to act.
    std::chrono::milliseconds slow_poll{60'000};
    /// For a metered link: the time between hellos while nothing happens. 0: as central says.
    std::chrono::seconds idle_heartbeat{};
    /// Why central can't be contacted at all. The journal is looked after as in an outage.
    std::optional<Error> offline;
    /// Central says that this device's certificate has to be renewed first; may be empty.
    std::function<void()> renewal_wanted;
    /// Runs on the storage thread when central begins or ends a hold, before any row is marked.
    std::function<void(bool on_hold)> hold_changed;
    /// The journal's directory was put there anew, where the sandbox of this process doesn't let it
    /// write; that of the next one will. May be empty.
    std::function<void()> fresh_start_wanted;
    /// Central's time, UTC milliseconds, with every hello; may be empty.
    std::function<void(std::int64_t)> central_time;
    /// The roots and address that a hello reports, and central's newer ones; both may be empty.
    std::function<wire::TrustReport()> trust_report;
    std::function<void(const wire::TrustUpdate&)> trust_update;
    Raising raising;
    /// User revisions run on `raising.thread`. nullopt: orders are ignored.
    std::optional<OrderSettings> orders;
    Mending mending;
    Reopening reopening;
};

}  // namespace tapline::sync
