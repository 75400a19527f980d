// Puts a source's triggers on its table, and deals with the rows that they haven't seen.
#pragma once

#include <optional>
#include <string_view>

#include "agent/journal/schema/source/source_table.hpp"

namespace tapline::journal {

/// Call it in a transaction. `before` is the source that was connected until now. Rows on which a
/// person must decide stay doubtful, unless the request says which are unpaid.
[[nodiscard]] ConnectReport catch_up(
    Database& database, ConnectRequest request, const std::optional<Source>& before
);

inline constexpr std::string_view sql_drop_relay = "DROP TABLE IF EXISTS _tapline_source_pour";

/// Leaves their tables, because a schema tool may be about to drop those itself.
void drop_source_triggers(Database& database);

/// Whether the table has exactly this source's triggers, and the file all that they need.
[[nodiscard]] bool is_connected(Database& database, const Source& source);

}  // namespace tapline::journal
