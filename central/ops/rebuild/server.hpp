// Finds a way into the PostgreSQL server of a rebuild, and looks at its databases.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/db/pg/url.hpp"

namespace tapline::rebuild {

/// Returns `options` for a database of that server which answers. With `may_administer`, root makes
/// itself a superuser of Debian's local server if `server` is missing, or is local and admits
/// nobody; `server` is then replaced. Throws Error{usage, "no_database"} and as pg::Session.
[[nodiscard]] pg::ConnectOptions reach_server(
    std::optional<pg::DatabaseUrl>& server, pg::ConnectOptions options, bool may_administer
);

[[nodiscard]] bool is_local(const pg::DatabaseUrl& server);

/// 0 if there is no such database.
[[nodiscard]] std::int64_t database_oid(pg::Session& session, const std::string& name);

/// Whether the server has nothing but the databases of a new installation.
[[nodiscard]] bool is_empty_server(pg::Session& session);

/// Returns a free name for setting the database aside, such as "bar_damaged".
[[nodiscard]] std::string damaged_name(pg::Session& session, const std::string& database);

/// Returns why no pour could be settled in this database, or "".
[[nodiscard]] std::string find_missing_tables(pg::Session& session);

}  // namespace tapline::rebuild
