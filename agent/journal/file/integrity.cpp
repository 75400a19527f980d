#include "agent/journal/file/integrity.hpp"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view stored_tables_sql =
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 ORDER BY name";

constexpr std::string_view is_computed_sql = R"sql(
SELECT 1 FROM sqlite_schema AS s, pragma_index_list(s.tbl_name) AS i, pragma_index_info(s.name) AS c
WHERE s.name = ?1 AND i.name = s.name AND (i.partial OR c.cid = -2
    OR c.name IN (SELECT name FROM pragma_table_xinfo(s.tbl_name) WHERE hidden)))sql";
/// Findings about values must not use up the limit.
constexpr std::string_view all_findings = "2147483647";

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

/// Whether the finding is about the values in somebody else's table or index. Another version of
/// SQLite may compute those differently. SQLite gives its findings only as text.
bool is_about_values(Database& database, std::string_view finding) {
    constexpr std::string_view value = " value in ";
    constexpr std::string_view index = " index ";
    if (const std::size_t at = finding.find(value); at != std::string_view::npos) {
        // The built-in columns of pours take NULL.
        const std::string_view column = finding.substr(at + value.size());
        return column.starts_with("pours.") ? finding.starts_with("NULL")
                                            : !trimmed(column, "_").starts_with("tapline_");
    }
    const std::size_t at = finding.find(index);
    return at != std::string_view::npos &&
           first_integer(
               database.prepare(is_computed_sql).bind(1, finding.substr(at + index.size()))
           ) != 0;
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
        arguments.emplace_back(all_findings);
    } else {
        // A check of the whole file would call the pages of a skipped table unused.
        for (const std::string& table : all_texts(database.prepare(stored_tables_sql))) {
            if (can_check(database, quote_name(table))) {
                arguments.push_back(quote_name(table));
            }
        }
    }
    std::vector<std::string> errors;
    const std::size_t max_errors = is_quick ? 1 : 20;
    for (const std::string& argument : arguments) {
        auto finding = database.prepare(
            fmt::format("PRAGMA {}_check({})", is_quick ? "quick" : "integrity", argument)
        );
        while (errors.size() < max_errors && finding.step()) {
            // One row has all findings about pages, each on a line.
            const auto lines = split_at(finding.text(0), '\n');
            const auto shown = lines | std::views::take(max_errors + 1);
            if (lines.front() != "ok" && !is_about_values(database, lines.front())) {
                errors.push_back(joined(shown, "\n"));
            }
        }
    }
    return errors;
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
