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

[[nodiscard]] std::vector<std::string> exclude_patterns(const Session& session);

/// Runs no statement if there are no patterns.
[[nodiscard]] Exclusions read_exclusions(Session& session);
[[nodiscard]] Exclusions read_exclusions(
    Session& session, const std::vector<std::string>& patterns
);

/// Whether a pattern matches this name, even if no such object exists.
[[nodiscard]] bool is_excluded_name(Session& session, const std::string& name);

/// Up to 50 objects that other roles own and that nothing excludes.
[[nodiscard]] std::vector<std::string> objects_of_others(Session& session);

/// A line for each of the session's patterns that matches no object.
[[nodiscard]] std::string unmatched_patterns_text(Session& session);

}  // namespace tapline::pg
