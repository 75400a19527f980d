// Carries the tables, indexes, views and triggers that others added into a salvaged journal.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "agent/salvage/pages.hpp"

namespace tapline::salvage {

/// A row of the damaged file's sqlite_schema.
struct AddedObject {
    std::string type;
    std::string name;
    std::string table;
    std::string sql;

    /// "table cleaning"
    [[nodiscard]] std::string title() const { return type + " " + name; }
};

/// The tap's program may write to its own tables with each pour, and can't pour without them.
/// Creates each object in the scratch file `into`, and copies user_version, application_id and each
/// table's rows from `damaged`, whose `pages` they are. Returns the titles of the objects that are
/// missing or incomplete. Throws storage_full and io_error, and unless `may_lose_rows`,
/// refused/"would_lose_rows" for a readable row that can't be copied.
[[nodiscard]] std::vector<std::string> copy_added(
    const std::filesystem::path& into,
    const std::filesystem::path& damaged,
    Pages& pages,
    const std::vector<AddedObject>& objects,
    bool may_lose_rows
);

}  // namespace tapline::salvage
