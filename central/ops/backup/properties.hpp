// Database properties that a dump omits: settings, privileges, owner, comment and connection limit.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::backup {

struct Property {
    std::string sql;
    bool is_setting = false;  ///< only a superuser may apply some of these
};

/// Of the database `of`, as statements that give them to `to`. Both are on the session's server, or
/// will be.
[[nodiscard]] std::vector<Property> read_properties(
    pg::Session& session, const std::string& of, const std::string& to
);

/// As a manifest keeps them: whatever name the restored database gets.
[[nodiscard]] std::vector<std::string> read_properties(pg::Session& session);
/// Gives those of a manifest to the session's database, which will be named `to`. Returns what this
/// server refused, one line each: another server may lack a role.
[[nodiscard]] std::vector<std::string> apply_properties(
    pg::Session& session, const std::vector<std::string>& kept, const std::string& to
);

/// Gives the session's empty database to the owner in a manifest's properties, if the role inherits
/// that one's rights. Only a superuser can otherwise give the owner its tables in `public`.
void apply_owner_early(pg::Session& session, const std::vector<std::string>& kept);

/// Runs one statement and returns the server's refusal, if any. An open transaction stays usable.
[[nodiscard]] std::optional<Error> try_statement(
    pg::Session& session, const std::string& statement
);

using RestoreSettings = std::map<std::string, std::string>;

/// Reads Manifest::settings as any other client of this database sees them.
[[nodiscard]] RestoreSettings read_restore_settings(pg::Session& session);

/// Sets them for the session, outside a transaction. Returns those that the server accepted, since
/// another server may lack a locale or a zone.
RestoreSettings use_restore_settings(pg::Session& session, const RestoreSettings& settings);

}  // namespace tapline::backup
