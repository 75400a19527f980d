// Reads and rewrites the SQL that PostgreSQL prints for indexes, triggers and names. Pure.
// All names in central/schema/rekey are held as SQL, quoted as quote_ident does it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/strings.hpp"

namespace tapline::rekey {

using Names = std::vector<std::string>;
/// Old column -> new column.
using Renames = std::map<std::string, std::string, std::less<>>;

inline constexpr std::size_t max_name_bytes = 63;

/// The names in `a, "B c"` or `public."B c"`, still quoted.
[[nodiscard]] Names names_in(std::string_view sql);
/// The last name of `public."B c"` as the catalog has it: B c.
[[nodiscard]] std::string bare(std::string_view sql);
/// A name in the schema of the table.
[[nodiscard]] std::string beside(const std::string& table, const std::string& name);
/// Quotes it, cut to max_name_bytes between two characters.
[[nodiscard]] std::string clipped_name(const std::string& text);
/// An SQL literal: the regular expression that finds any of the names as a whole word.
[[nodiscard]] std::string word_pattern(const Names& names);

[[nodiscard]] std::string renamed(std::string_view sql, const Renames& renames);

/// What follows the table in pg_get_indexdef: "USING btree (a) WHERE …".
[[nodiscard]] std::string index_body(std::string_view definition);
/// That body with a TABLESPACE clause, which pg_get_indexdef leaves out. Empty: without one.
[[nodiscard]] std::string in_tablespace(std::string body, const std::string& tablespace);
/// Whether that body only sorts by the columns or tests them for NULL, which suits a uuid too.
[[nodiscard]] bool suits_any_type(std::string_view body, const Renames& columns);

/// pg_get_triggerdef as CREATE OR REPLACE, firing only if the condition holds too, if there is one.
[[nodiscard]] std::string replaced_trigger(std::string_view definition, std::string_view condition);

}  // namespace tapline::rekey
