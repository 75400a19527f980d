// Finds controllers that still write or hold pours in a format that a contract would break, from
// the last hello of every controller that may send.
//
// Counted are controllers that are enrolled, and those on the loopback or waiting for approval
// whose journals hold pours. Revoked and retired ones don't count. One that is enrolled and never
// said hello blocks: nobody knows what it writes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::compat {

/// The queries in blockers.cpp return these numbers.
enum class Reason {
    never_seen = 0,  ///< enrolled, and hasn't said hello
    writes_old = 1,  ///< its journal is below what is required, so its next pour will be
    holds_old = 2,   ///< raised already, with un-acked pours from before
    unknown = 3,     ///< its journal is at a revision that this database doesn't know
    // The rest concern user revisions only.
    not_reported = 4,
    other_chain = 5,
    rolling_back = 6,
    migrating = 7,
    writes_retired = 8,    ///< one of its last pours has a value of the retired column
    may_hold_retired = 9,  ///< it went silent while pours waited
};

[[nodiscard]] const char* to_string(Reason reason) noexcept;

/// One journal, or a controller without any.
struct Blocker {
    std::string controller;
    std::string status;
    std::string agent_version;
    std::optional<std::string> last_seen;  ///< ISO 8601, UTC
    std::string journal_id;
    std::string revision;        ///< of the journal now
    std::string oldest_unacked;  ///< revision of its oldest un-acked pour
    std::int64_t rows = 0;       ///< un-acked ones, as far as central knows
    std::string since;           ///< it reports these two, or was enrolled, since then
    Reason reason = Reason::unknown;
    bool is_replaced = false;  ///< its device has gone on with another journal
};

/// "writes j0001, 12 pours wait".
[[nodiscard]] std::string why(const Blocker& blocker);

/// The published user revisions, oldest first. Empty before t0016, or if the role can't read them.
[[nodiscard]] std::vector<std::string> published_revisions(pg::Session& session);

/// It reads only the table's size, which takes no privilege.
[[nodiscard]] bool has_ever_published(pg::Session& session);

/// A user revision that devices have or will get, and that requires a PostgreSQL revision.
struct Dependent {
    std::string revision;
    std::string requires_central;
    std::string parent;  ///< the revision to roll back to
    std::int64_t devices = 0;
    std::string example;  ///< one of those devices
};

/// Returns the oldest user revision in use that requires one of the `removed` revisions.
[[nodiscard]] std::optional<Dependent> find_dependent(
    pg::Session& session, const std::vector<std::string>& removed
);
[[nodiscard]] std::string why(const Dependent& dependent);

/// The column that a published revision retires, or "".
[[nodiscard]] std::string published_retirement(pg::Session& session, const std::string& id);

/// Whether somebody has said, since the last rollback, that no tap's program uses the column that
/// this journal revision retires. Without devices, nobody needs to.
[[nodiscard]] bool are_taps_updated(pg::Session& session, const std::string& id);

/// required: a revision of tapline.journal_revision, or a published one. Reads only; the answer
/// holds for as long as the caller has the lock of lock.hpp.
[[nodiscard]] std::vector<Blocker> blockers(pg::Session& session, const std::string& required);

}  // namespace tapline::compat
