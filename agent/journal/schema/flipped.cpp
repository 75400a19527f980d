#include "agent/journal/schema/flipped.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/schema.hpp"

namespace tapline::journal {

namespace {

/// No edit keeps the length and changes so little; a sector that is worse doesn't parse.
constexpr int most_flipped = 8;
/// A rename puts the name into quotes.
constexpr std::string_view sql_texts =
    "SELECT type || ' ' || name, type || ' ' || name || ' ' || tbl_name || ' ' || "
    "replace(sql, '\"pours\"', 'pours') FROM sqlite_schema WHERE sql IS NOT NULL";
constexpr std::string_view sql_has_own =
    "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'tapline~_%' ESCAPE '~'";

constexpr std::string_view sql_has_identity_table =
    "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = 'tapline_journal'";
/// An id as both ends write it, and a whole hash.
constexpr std::string_view sql_bad_identity =
    "SELECT count(*) FROM tapline_journal WHERE typeof(acked_hash) <> 'blob' OR "
    "length(acked_hash) <> 32 OR length(journal_id) <> 36 OR journal_id GLOB '*[^0-9a-f-]*' OR "
    "length(replace(journal_id, '-', '')) <> 32";

/// The whole text -> "trigger tapline_keep".
using Texts = std::map<std::string, std::string>;

void add_texts(Database& database, Texts& texts) {
    auto row = database.prepare(sql_texts);
    while (row.step()) {
        texts.emplace(row.text(1), row.text(0));
    }
}

/// Of every revision, so that nobody asks the damaged file which one it is at.
Texts known_texts() {
    Texts texts;
    for (const auto& id :
         journal_lineage().with_descendants({std::string(first_journal_revision)})) {
        auto scratch = Database::scratch();
        MigrateOptions options;
        options.deadline.reset();
        upgrade(scratch, id, options);
        create_evidence_tables(scratch);
        add_texts(scratch, texts);
    }
    return texts;
}

/// nullopt: more than a few.
std::optional<int> flipped_bits(std::string_view left, std::string_view right) {
    if (left.size() != right.size()) {
        return std::nullopt;
    }
    int bits = 0;
    for (std::size_t at = 0; at < left.size() && bits <= most_flipped; ++at) {
        bits += std::popcount(static_cast<unsigned char>(left[at] ^ right[at]));
    }
    return bits <= most_flipped ? std::optional(bits) : std::nullopt;
}

}  // namespace

LogEntry as_written(LogEntry entry) {
    const auto& lineage = journal_lineage();
    const auto* named = lineage.find(entry.revision);
    const auto fits = [&](const revision::Revision& revision, int most) {
        const auto bits = flipped_bits(entry.digest, built_in_digest(revision.id));
        return bits && *bits <= most;
    };
    if (named == nullptr || !fits(*named, most_flipped)) {
        const auto& all = lineage.revisions();
        const auto found =
            std::find_if(all.begin(), all.end(), [&](const auto& each) { return fits(each, 0); });
        named = found == all.end() ? nullptr : &*found;
    }
    if (named != nullptr) {
        entry.revision = named->id;
        entry.revises = named->revises.empty() ? std::string() : named->revises.front();
        entry.digest = built_in_digest(named->id);
    }
    if (entry.current_after != entry.revision && entry.current_after != entry.revises) {
        entry.current_after = entry.direction == "downgrade" ? entry.revises : entry.revision;
    }
    return entry;
}

std::string flipped_rows(Database& database) {
    for (const auto& entry : read_ledger(database)) {
        const auto right = as_written(entry);
        const bool same = right.revision == entry.revision && right.revises == entry.revises &&
                          right.digest == entry.digest &&
                          right.current_after == entry.current_after;
        if (!same) {
            return fmt::format(
                "the migration log's entry for {} contradicts itself", right.revision
            );
        }
    }
    if (database.integer(sql_has_identity_table) != 0 && database.integer(sql_bad_identity) != 0) {
        return "tapline_journal holds no valid journal identity";
    }
    return {};
}

std::string flipped_schema(Database& database) {
    if (database.integer(sql_has_own) == 0) {
        return {};
    }
    Texts found;
    add_texts(database, found);
    static const auto known = known_texts();
    std::erase_if(found, [&](const auto& entry) { return known.contains(entry.first); });
    for (const auto& [text, name] : found) {
        for (const auto& [right, right_name] : known) {
            if (const auto bits = flipped_bits(text, right)) {
                return fmt::format(
                    "the SQL that defines {} is damaged (flipped bits: {})", right_name, *bits
                );
            }
        }
    }
    return {};
}

}  // namespace tapline::journal
