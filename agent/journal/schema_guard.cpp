#include "agent/journal/schema_guard.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/ledger.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_use_wal = "PRAGMA journal_mode=WAL";

void refuse_lost_end(Database& database) {
    if (const auto lost = lost_end(database); !lost.empty()) {
        throw damaged_error(fmt::format("{}: {}", database.file().string(), lost));
    }
}

}  // namespace

void refuse_altered(Database& database) {
    if (is_altered(database)) {
        throw unknown_shape(database.file(), recognise(database));
    }
}

/// The first check needs a missing trigger as its sign of deleted pours, so it comes before the
/// repair. The second finds a pour that was deleted between the two.
void guard_pours(Database& database, const std::string& revision) {
    refuse_altered(database);
    refuse_lost_end(database);
    put_back_guards(database, revision);
    if (!has_guards(database)) {
        refuse_altered(database);
    }
    refuse_lost_end(database);
}

RevisionStarts read_revision_starts(Database& database) {
    RevisionStarts starts;
    const auto journal_revisions =
        journal_lineage().with_descendants({std::string(first_journal_revision)});
    for (const auto& entry : read_ledger(database)) {
        if (!journal_revisions.contains(entry.revision)) {
            continue;
        }
        std::erase_if(starts, [&](const auto& start) { return start.second == entry.revision; });
        if (entry.direction != "downgrade") {
            starts.emplace_back(entry.first_seq, entry.revision);
        }
    }
    return starts;
}

RevisionStarts check_revision(Database& database, bool may_write) {
    const auto found = recognise(database);
    if (found.kind == Recognised::Kind::unknown) {
        throw unknown_shape(database.file(), found);
    }
    auto starts = read_revision_starts(database);
    const bool adopted = found.kind == Recognised::Kind::revision && !starts.empty() &&
                         starts.back().second == found.name;
    if (!adopted) {
        throw not_ours(database.file(), found.name);
    }
    if (may_write && database.text(sql_use_wal) != "wal") {
        throw Error(
            ErrorKind::storage,
            "not_wal",
            fmt::format("{} can't be put into WAL mode", database.file().string()),
            "The file system must support shared memory; a network share doesn't."
        );
    }
    if (may_write) {
        guard_pours(database, found.name);
    } else if (!has_guards(database)) {
        refuse_altered(database);
    }
    return starts;
}

std::pair<std::string, Seq> revision_of(const RevisionStarts& starts, Seq seq) {
    std::pair<std::string, Seq> result{starts.front().second, std::numeric_limits<Seq>::max()};
    for (const auto& [first, revision] : starts) {
        if (first <= seq) {
            result.first = revision;
        } else {
            result.second = std::min(result.second, first - 1);
        }
    }
    return result;
}

}  // namespace tapline::journal
