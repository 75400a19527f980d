// Builds the expected schema at given heads, from its record, a snapshot or a replay.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/snapshot_file.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::catalog {

/// One per lineage of the set that has heads: what `snapshot` writes.
[[nodiscard]] std::vector<Snapshot> make_snapshots(
    const revision::LineageSet& set, const pg::ConnectOptions& server
);

class Cache;

struct CheckOptions {
    pg::ConnectOptions connect;
    /// As LineageOptions::directory: where the snapshots are looked for.
    std::optional<std::filesystem::path> directory;
    std::optional<revision::LineageName> only;
    AcceptedDifferences accepted;
    /// Instead of the database's version rows: what a stamp would write.
    std::optional<revision::AppliedHeads> heads;
    /// Shown both sides of each lineage that is compared, before its findings; may be empty.
    std::function<void(const Catalog& expected, const Catalog& live)> look{};
    /// Told each accepted difference that is let stand; may be empty.
    std::function<void(const Finding&)> stands{};
    /// For a command that checks several times; may be null.
    Cache* cache = nullptr;
};

struct ComparedSchemas {
    std::size_t index = 0;  ///< of the lineage in the set
    Catalog expected;
    Catalog found;
};

/// The two sides of each lineage that check_database() compares, before anything is ignored.
[[nodiscard]] std::vector<ComparedSchemas> read_compared_schemas(
    const revision::LineageSet& set, const CheckOptions& options
);

/// What the revisions of one lineage make in an empty database; nullopt if they can't run there.
[[nodiscard]] std::optional<Catalog> try_replay(
    const revision::LineageSet& set,
    revision::AppliedHeads heads,
    std::size_t index,
    const CheckOptions& options
);

/// The live database against the recorded schema or else the snapshots of the revisions that it
/// stands at; where there is none,
/// or it was made on another server major or perhaps under other settings, against a scratch
/// database on the same server. A lineage that isn't applied at all isn't compared, and version
/// tables never are. Changes nothing. set: all lineages, also with `only`: revisions of one may
/// depend on the other's. Throws Error{refused, "no_revision"} when none that is compared is at any
/// revision, Error{refused, "unknown_revision"} when one that is compared is at an id that no file
/// has; else as replay_revisions.
[[nodiscard]] std::vector<Finding> check_database(
    const revision::LineageSet& set, const CheckOptions& options
);

/// What a stamp of base denies: objects of the live database that this lineage's revisions make, by
/// the files of the set or the built-in ones. Somebody else's tables aren't among them. Throws as
/// replay_revisions.
[[nodiscard]] std::vector<Finding> left_behind(
    const revision::LineageSet& set, std::size_t index, const CheckOptions& options
);

}  // namespace tapline::catalog
