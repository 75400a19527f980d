// Row counts and checksums of all tables, the same for a database and its restored copy.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/backup/manifest.hpp"

namespace tapline::backup {

/// In the session's open transaction, whose snapshot they are of. Every table that has rows of its
/// own, but those of extensions that pg_dump leaves out. The hash is PostgreSQL's own of a row
/// (hash_record_extended), so it means something on a server of the same major version only. Throws
/// as pg::Session. Only the `wanted` tables are read, if that is given.
[[nodiscard]] TableSums read_sums(
    pg::Session& session, const std::function<bool(const std::string& table)>& wanted = {}
);

/// Tables whose rows or, where `hashes`, whose checksums differ, one line each: "pours: 5 rows
/// here, 4 there". Pure.
[[nodiscard]] std::vector<std::string> differences(
    const TableSums& expected, const TableSums& found, bool hashes
);

}  // namespace tapline::backup
