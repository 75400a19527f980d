// PostgreSQL's client programs (pg_dump, pg_restore) on the database that DATABASE_URL names.
#pragma once

#include <filesystem>
#include <map>

#include "central/db/pg/session.hpp"
#include "common/system/child.hpp"

namespace tapline::pg {

/// Returns the directories that contain both programs, by major version. It searches Debian's
/// /usr/lib/postgresql/*/bin first. Unless that has `wanted_major` (0: any version), it also
/// searches the absolute entries of PATH, and asks `program` there for its version.
[[nodiscard]] std::map<int, std::filesystem::path> find_installations(
    const char* program, const char* companion, int wanted_major
);

/// The directory with pg_dump and pg_restore for a server of that major version: the same one, else
/// the oldest newer one, because an older pg_dump refuses a newer server (pg_dump, Notes).
/// to_restore: only what that server understands. Throws Error{refused, "no_postgresql"}.
[[nodiscard]] std::filesystem::path client_programs(int server_major, bool to_restore = false);

/// program with `--dbname` of connect.url and connect.application_name, in our own environment less
/// DATABASE_URL; the password goes by PGPASSWORD, because arguments can be read by every user of
/// the machine. Throws Error{usage, "database_url"} for a URL with an sslpassword, which has no
/// variable.
[[nodiscard]] Child client_child(
    const std::filesystem::path& program, const ConnectOptions& connect
);

/// As run_child(), for a program that works on `connect`, which names one host. Kills it and throws
/// Error{unreachable, "connection_lost"} if that server falls silent or is replaced.
[[nodiscard]] ChildEnd run_client(
    const Child& child, ChildLimits limits, const ConnectOptions& connect
);

}  // namespace tapline::pg
