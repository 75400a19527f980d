// Finds a server for scratch databases: the live one, or else a private one of the same version.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::catalog {

/// The database `postgres` of the session's server, if that is another one and the role may enter.
[[nodiscard]] std::optional<pg::ConnectOptions> maintenance_database(
    pg::Session& session, pg::ConnectOptions connect
);

/// Why this role can't create and use a database beside `home`; empty if it can.
[[nodiscard]] std::string why_no_scratch(const pg::ConnectOptions& home);

/// Whether the live server or a private one can hold a scratch database.
[[nodiscard]] bool has_scratch_server(const pg::ConnectOptions& home);

/// Whether this machine has the server programs of that version.
[[nodiscard]] bool has_private_server(const pg::ConnectOptions& home);

/// It needs room for a whole database, and /tmp is often memory.
[[nodiscard]] std::filesystem::path private_server_parent();

/// Starts the server at the first call, which must come from the main thread, and keeps it until
/// the program ends. Throws Error{refused, "scratch_database"}, which quotes `why` it is needed.
[[nodiscard]] std::string private_server_url(int major, const std::string& why);

/// Creates the roles of `home` that `server` lacks, without login.
void copy_roles(pg::Session& home, pg::Session& server);

}  // namespace tapline::catalog
