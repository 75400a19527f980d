// Refuses exclusions that the bar can't do without, and statements that name excluded objects.
#pragma once

#include <string>

#include "central/db/pg/exclusions.hpp"

namespace tapline::catalog {

/// As pg::read_exclusions. Throws Error{refused, "exclusion_needed"} if tapline, settling or an
/// object that stays uses one of them.
pg::Exclusions checked_exclusions(pg::Session& session);

/// Throws Error{refused, "excluded_object"}. `step` is for the message.
void refuse_excluded_names(
    pg::Session& session,
    const pg::Exclusions& excluded,
    const std::string& step,
    const std::string& statement
);

/// Advice to append to a hint: the whole setting, with what other roles own and the bar doesn't
/// need. It is empty if there is no such object.
[[nodiscard]] std::string exclusion_advice(pg::Session& session);

}  // namespace tapline::catalog
