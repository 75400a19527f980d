// Identifies a file's revision or entry shape.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/schema/sql/shape.hpp"
#include "common/revision/lineage.hpp"

namespace tapline::journal {

/// migrations/sqlite as compiled into this program.
[[nodiscard]] const revision::Lineage& journal_lineage();

/// The first revision that the agent can work with.
inline constexpr std::string_view first_journal_revision = "j0001";
/// The last one of the tap's own releases.
inline constexpr std::string_view last_legacy_revision = "gen8";

/// A shape of `pours` in the field that isn't a revision of the lineage: gen2, gen3, and the dead
/// ends that later releases made by appending short_id, duration_ms, tail_volume_ml to a table
/// they could then no longer insert into.
struct EntryShape {
    std::string name;  ///< "gen2", "gen4+short_id,duration_ms"
    TableShape table;
};

[[nodiscard]] const std::vector<EntryShape>& entry_shapes();

/// The shape of `pours` right after that revision. Throws not_found.
[[nodiscard]] TableShape expected_pours(const std::string& revision);

/// The digest of that revision of journal_lineage(). Throws not_found.
[[nodiscard]] std::string built_in_digest(const std::string& revision);

/// Lower-case names of the columns of `pours`, with what they are, in a revision or an entry shape.
[[nodiscard]] std::map<std::string, std::string> columns_of_shape(const std::string& name);

/// Which columns may stand beside those that a revision made. free_name: none whose name a revision
/// gives to a column of its own; by these a shape is recognised.
enum class Beside { any_name, free_name };

/// What `pours` has other than that revision made it. Columns that somebody added are no
/// difference, with their rules, where nobody has to fill them: a later release of the tap's
/// program does that.
[[nodiscard]] std::vector<Difference> differences_of_pours(
    Database& database, const std::string& revision, Beside names
);

struct Recognised {
    enum class Kind {
        empty,     ///< no table `pours`, no trace of tapline
        revision,  ///< at a revision of the lineage
        entry,     ///< one of entry_shapes()
        unknown,   ///< see differences
    };
    Kind kind = Kind::unknown;
    std::string name;  ///< "empty", "gen5", "gen4+short_id", "j0001"; nearest if unknown
    std::vector<Difference> differences;  ///< against the nearest known shape
};

/// Looks at `pours` and, from j0001 on, at the log. Throws refused/"newer_revision" when the log
/// names a revision that this program doesn't know, refused/"revision_changed" when it knows it
/// with another digest.
[[nodiscard]] Recognised recognise(Database& database);

}  // namespace tapline::journal
