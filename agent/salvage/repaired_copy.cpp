#include "agent/salvage/repaired_copy.hpp"

#include <chrono>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/repair/take_back.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "agent/salvage/salvage.hpp"

namespace tapline::salvage {

namespace {

constexpr std::string_view sql_drop_dependents = R"sql(
SELECT printf('DROP %s IF EXISTS "%w"', type, name) FROM sqlite_schema
WHERE type <> 'table' AND sql IS NOT NULL AND name NOT GLOB 'tapline_*')sql";

std::filesystem::path path_as_owner(const std::filesystem::path& file) {
    auto real = journal::real_journal_path(file);
    journal::become_owner(real);
    return real;
}

/// Drops other programs' triggers, views and indexes, and finishes an interrupted rebuild.
void remove_obstacles(const std::filesystem::path& copy) {
    journal::Database database(copy);
    for (const auto& drop : journal::all_texts(database.prepare(sql_drop_dependents))) {
        database.exec(drop);
    }
    if (journal::has_table(database, "pours") &&
        database.integer("SELECT 1 FROM pours LIMIT 1") != 0) {
        return;
    }
    if (const auto strays = journal::find_stray_pours(database); strays.size() == 1) {
        database.exec(fmt::format(
            "DROP TABLE IF EXISTS pours; ALTER TABLE {} RENAME TO pours",
            journal::quote_name(strays.front().table)
        ));
    }
}

void downgrade_if_newer(const std::filesystem::path& copy) {
    try {
        journal::Database database(copy);
        static_cast<void>(journal::recognise(database));
    } catch (const Error& error) {
        if (error.code() != "newer_revision") {
            throw;
        }
        journal::MigrateOptions unlimited;
        unlimited.deadline.reset();
        journal::lower_file(copy, unlimited);
    }
}

}  // namespace

RepairedCopy::RepairedCopy(const std::filesystem::path& file) : copy_(path_as_owner(file)) {
    SalvageOptions salvaging;
    salvaging.deadline.reset();
    salvaging.drop_unreadable = true;
    static_cast<void>(salvage(path(), salvaging));
    remove_obstacles(path());
    downgrade_if_newer(path());
    journal::TakeBackOptions at_once;
    at_once.quiet = {};
    at_once.steps.pause = {};
    at_once.steps.swap_deadline = std::chrono::hours(1);
    journal::take_back(path(), at_once);
}

}  // namespace tapline::salvage
