#include "agent/own_table/source.hpp"

#include <concepts>
#include <string_view>

#include "agent/journal/file/schema_queries.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::own_table {

namespace {

constexpr std::string_view value_prefix = "value ";

void for_each_entry(auto& source, const auto& visit) {
    visit("format", source.format);
    visit("table", source.table);
    visit("key", source.key);
    visit("condition", source.condition);
    visit("id", source.id);
    visit("stopped", source.is_stopped);
    visit("has_leftovers", source.has_leftovers);
    visit("top_key", source.top_key);
    visit("highest_key", source.highest_key);
    visit("newest_us", source.newest_us);
    visit("oldest_us", source.oldest_us);
    visit("first_top_key", source.first_top_key);
    visit("read_ms", source.read_ms);
    visit("has_glass", source.has_glass);
    visit("lone_rows", source.lone_rows);
    visit("keyless_rows", source.keyless_rows);
    visit("missed_keys", source.missed_keys);
    visit("question", source.question);
    visit("failure", source.failure);
    visit("failure_hint", source.failure_hint);
}

}  // namespace

std::optional<Source> read_source(journal::Database& database) {
    if (!journal::has_table(database, "_tapline_source")) {
        return std::nullopt;
    }
    Source source;
    std::map<std::string, std::string> entries;
    for (auto row = database.cached("SELECT name, value FROM _tapline_source"); row.step();) {
        const std::string name = row.text(0);
        std::string_view column = name;
        auto& into = take_prefix(column, value_prefix) ? source.values : entries;
        into.emplace(column, row.text(1));
    }
    for_each_entry(source, [&entries]<typename Member>(const char* name, Member& member) {
        if constexpr (std::integral<Member>) {
            member = static_cast<Member>(parse_integer(entries[name]).value_or(0));
        } else {
            member = entries[name];
        }
    });
    if (source.format > reading_format) {
        throw Error(
            ErrorKind::refused,
            "newer_source",
            "a newer agent has connected the program's table",
            "Upgrade tapline-agent."
        );
    }
    return source.format == 0 ? std::nullopt : std::optional(source);
}

void store_source(journal::Database& database, const Source& source) {
    database.exec(
        "CREATE TABLE IF NOT EXISTS _tapline_source (name TEXT PRIMARY KEY, value TEXT NOT NULL) "
        "WITHOUT ROWID; DELETE FROM _tapline_source"
    );
    auto insert = database.cached("INSERT INTO _tapline_source VALUES (?1, ?2)");
    const auto add = [&insert](std::string_view name, const auto& value) {
        insert.bind(1, name).bind(2, value).run();
    };
    for_each_entry(source, add);
    for (const auto& [column, expression] : source.values) {
        add(std::string(value_prefix) + column, expression);
    }
}

}  // namespace tapline::own_table
