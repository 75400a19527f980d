#include "agent/journal/schema/flipped.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/added_columns.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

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
Texts make_known_texts() {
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

const Texts& known_texts() {
    static const auto texts = make_known_texts();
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

/// Whether the trigger that lists the built-in columns names this one.
bool is_guarded_column(Database& database, const std::string& name) {
    const auto sql = normal_sql(
        database.text("SELECT sql FROM sqlite_schema WHERE name = 'tapline_pour_is_fixed'")
    );
    const auto tokens = revision::tokenize(sql, revision::Dialect::sqlite);
    return std::ranges::any_of(tokens, [&](const auto& token) { return token.text == name; });
}

enum class SimilarName { none, renamed, flipped };

/// Looks for a column with nearly the name of a missing one. RENAME COLUMN changes the trigger too.
SimilarName find_similar_name(Database& database) {
    auto missing = columns_of_shape(std::string(first_journal_revision));
    auto unknown = read_column_info(database, "pours");
    std::erase_if(unknown, [&](const auto& column) { return missing.erase(column.name) != 0; });
    auto result = SimilarName::none;
    for (const auto& column : unknown) {
        const bool guarded = is_guarded_column(database, column.name);
        for (const auto& [name, definition] : missing) {
            if (guarded) {
                result = SimilarName::renamed;
            } else if (flipped_bits(column.name, name) == 1) {
                return SimilarName::flipped;
            }
        }
    }
    return result;
}

}  // namespace

std::optional<int> flipped_bits_in_pours(std::string_view create_sql) {
    const auto columns_of = [](std::string_view sql) {
        return lower_case(sql.substr(std::min(sql.find('('), sql.size())));
    };
    const std::string columns = columns_of(create_sql);
    std::optional<int> fewest;
    for (const auto& [text, name] : known_texts()) {
        if (name == "table pours") {
            const auto right = columns_of(trimmed(text, "\n)"));
            const auto bits = flipped_bits(columns.substr(0, right.size()), right);
            fewest = bits && (!fewest || *bits < *fewest) ? bits : fewest;
        }
    }
    return fewest;
}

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
    const auto snapshot = hold_snapshot(database);
    Texts found;
    add_texts(database, found);
    const auto& known = known_texts();
    const bool rebuilt = !has_guards(database);
    const auto similar = find_similar_name(database);
    const auto in_columns = flipped_bits_in_pours(pours_definition(database));
    const bool edited = rebuilt || similar == SimilarName::renamed;
    if (!edited && (similar == SimilarName::flipped || in_columns.value_or(0) > 0)) {
        return fmt::format(
            "the SQL that defines table pours is damaged (flipped bits: {})", in_columns.value_or(1)
        );
    }
    // A repair may have written a column's name in upper case.
    const bool respelled = in_columns == 0 && has_table(database, drift_table);
    std::erase_if(found, [&](const auto& entry) {
        return entry.second == "table pours" ? edited || respelled
                                             : edited && entry.second.starts_with("trigger ");
    });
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
