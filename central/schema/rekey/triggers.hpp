// The SQL of a conversion's own schema, and of the triggers that keep both columns in step. Pure.
#pragma once

#include <string>

#include "central/schema/rekey/schema.hpp"

namespace tapline::rekey {

/// SQL, and the SQL that undoes it.
struct BothWays {
    std::string up;
    std::string down;
};

/// The description, the namespace, the maps and the trigger functions. It locks no table of the
/// bar.
[[nodiscard]] BothWays own_schema(const Conversion& conversion, const Schema& schema);

[[nodiscard]] std::string create_triggers(
    const Conversion& conversion, const Member& member, const Table& table
);
/// Also where some are missing.
[[nodiscard]] std::string drop_triggers(const Conversion& conversion, const Member& member);
/// Those that the table may not lack, as the catalog names them. with_follow: the expand has made
/// the function `follow<number>` for it, as it does beside the bar's own BEFORE triggers.
[[nodiscard]] Names needed_triggers(
    const Conversion& conversion, const Member& member, bool with_follow
);
[[nodiscard]] std::string drop_trigger_functions(const Conversion& conversion);

/// Whether a trigger has to look up old ids in the map of this key.
[[nodiscard]] bool is_referenced(const Conversion& conversion, int key);

}  // namespace tapline::rekey
