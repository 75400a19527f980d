#include "agent/journal/file/integrity.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view stored_tables_sql =
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 ORDER BY name";

/// The check doesn't compile if an index or a column needs the tap's own collation or function.
bool can_check(Database& database, const std::string& argument) {
    try {
        static_cast<void>(database.prepare(fmt::format("PRAGMA integrity_check({})", argument)));
        return true;
    } catch (const Error& error) {
        if (error.code() != "sqlite") {
            throw;
        }
        return false;
    }
}

bool can_check_whole_file(Database& database) {
    // Compiling comes first, because it may be what finds an unparsed object.
    return can_check(database, "1") && database.unparsed_objects().empty();
}

}  // namespace

std::vector<std::string> integrity_errors(Database& database, CheckDepth depth) {
    const RulesAside aside(database);
    const bool is_quick = depth == CheckDepth::quick;
    std::vector<std::string> arguments;
    if (can_check_whole_file(database)) {
        arguments.emplace_back(is_quick ? "1" : "20");
    } else {
        // A check of the whole file would call the pages of a skipped table unused.
        for (const std::string& table : all_texts(database.prepare(stored_tables_sql))) {
            if (can_check(database, quote_name(table))) {
                arguments.push_back(quote_name(table));
            }
        }
    }
    for (const std::string& argument : arguments) {
        auto errors = all_texts(database.prepare(
            fmt::format("PRAGMA {}_check({})", is_quick ? "quick" : "integrity", argument)
        ));
        std::erase(errors, "ok");
        if (!errors.empty()) {
            errors.resize(std::min<std::size_t>(errors.size(), is_quick ? 1 : 20));
            return errors;
        }
    }
    return {};
}

std::vector<std::string> unreadable_objects(Database& database) {
    const RulesAside aside(database);
    if (can_check_whole_file(database)) {
        return {};
    }
    std::vector<std::string> objects = database.unparsed_objects();
    for (const std::string& table : all_texts(database.prepare(stored_tables_sql))) {
        if (!can_check(database, quote_name(table)) &&
            !std::ranges::contains(objects, "table " + table)) {
            objects.push_back("table " + table);
        }
    }
    return objects;
}

void require_readable(Database& database) {
    if (const auto objects = unreadable_objects(database); !objects.empty()) {
        throw unreadable_error(database.file(), objects);
    }
}

}  // namespace tapline::journal
