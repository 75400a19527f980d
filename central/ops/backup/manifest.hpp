// A backup's metadata, stored as <id>.json beside <id>.dump. It is written last, so a dump without
// a manifest isn't a backup.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace tapline::backup {

/// Of one table: how many rows, and the sum of their hashes, which doesn't depend on their order.
struct TableSum {
    std::int64_t rows = 0;
    std::string hash;
    bool operator==(const TableSum&) const = default;
};

/// By the table's name as SQL has it, with its schema.
using TableSums = std::map<std::string, TableSum>;

struct Manifest {
    std::string id;        ///< "20261120T031500-9f3c2a10": begun then, UTC
    std::string database;  ///< its name
    std::string cluster;   ///< system identifier of the server (pg_control_system)
    int server_major = 0;
    std::string locale;  ///< as CREATE DATABASE has it (catalog/scratch.hpp)
    std::string heads;   ///< "0001_m1_baseline t0007_epochs"; empty: no revisions
    std::string change;  ///< taken inside this change; empty: by itself
    std::string taken_by;
    std::string taken_at;  ///< when its snapshot was taken, ISO 8601, UTC
    std::int64_t took_ms = 0;
    std::int64_t bytes = 0;  ///< of the dump
    std::string sha256;      ///< of the dump, hex
    TableSums tables;
    std::vector<std::string> properties;  ///< of the database itself (properties.hpp)
    /// Those that a dump doesn't set, but that constraints, materialized views and money depend on.
    /// Older manifests have none.
    std::map<std::string, std::string> settings;
    std::vector<std::string> excluded;  ///< what it lacks: "schema hosting"
    /// The ids in the dump's table of contents of excluded objects that pg_dump can't leave out.
    std::set<int> skipped_entries;
    std::string verified_at;  ///< restored somewhere and found equal; empty: not yet
    std::string verified_by;
    std::int64_t restore_ms = 0;  ///< how long that took: what a way back by this backup costs
    /// What the database's own role and server lacked for a restore when it was verified.
    std::vector<std::string> restore_needs;
    /// When it was copied off the machine; empty: not yet, or only before it was verified.
    std::string copied_at;
    bool has_arrived = false;  ///< that copy was checked; otherwise its command only exited with 0
};

[[nodiscard]] std::string manifest_text(const Manifest& manifest);
/// source: for messages. Throws Error{data, "backup_manifest"}.
[[nodiscard]] Manifest parse_manifest(const std::string& text, const std::string& source);

}  // namespace tapline::backup
