// The objects that the setting schema.exclude leaves out, because they belong to somebody else.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::pg {

/// Throws Error{usage, "config"} unless each pattern is a kind of object and a name.
void check_exclude_patterns(const std::vector<std::string>& patterns);

/// Sessions with the returned options, and with copies of them, exclude these patterns.
[[nodiscard]] ConnectOptions excluding(
    ConnectOptions options, const std::vector<std::string>& patterns
);

struct Exclusions {
    std::vector<std::string> names;  ///< of the objects that match: "schema hosting"
    // These are oid[] parameters. They also cover the objects' parts and contents.
    std::string catalogs = "{}";
    std::string objects = "{}";    ///< parallel to `catalogs`
    std::string relations = "{}";  ///< those in pg_class
};

/// Runs no statement if the session has no patterns.
[[nodiscard]] Exclusions read_exclusions(Session& session);

/// Whether a pattern matches this name, even if no such object exists.
[[nodiscard]] bool is_excluded_name(Session& session, const std::string& name);

/// Advice to append to a hint. It lists what other roles own and nothing excludes, and is empty if
/// there is no such object.
[[nodiscard]] std::string exclusion_advice(Session& session);

}  // namespace tapline::pg
