#include "central/schema/rekey/survey.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "common/counted.hpp"
#include "common/error.hpp"

namespace tapline::rekey {

namespace {

constexpr std::string_view sampling_limits = "SET LOCAL statement_timeout = '60s'";

// Both: {0} table, {1} column -> the JSON field, its numbers
constexpr std::string_view text_numbers_sql = R"sql(
SELECT '', array_agg(DISTINCT v) FILTER (WHERE v ~ '^[1-9][0-9]{{0,17}}$') FROM (SELECT {1}::text COLLATE "C" FROM {0} LIMIT 500) s (v)
HAVING count(*) FILTER (WHERE v ~ '^[1-9][0-9]{{0,17}}$') * 2 > count(v)
)sql";
constexpr std::string_view json_numbers_sql = R"sql(
SELECT ' field ' || m[1], array_agg(DISTINCT m[2]) FROM (SELECT left({1}::text, 10000) FROM {0} LIMIT 500) s (v),
    regexp_matches(v, '"(\w+)"\s*:\s*\[?"?([0-9]{{1,18}})[]",}}\s]', 'g') m
GROUP BY 1 ORDER BY count(*) DESC, 1 LIMIT 20
)sql";
// {0} table, {1} key, $1 numbers. Some of the rows may have been deleted since.
constexpr std::string_view matches_sql =
    "SELECT count(*) * 10 >= cardinality($1::bigint[]) * 9 FROM {0} WHERE {1} = ANY ($1::bigint[])";
// A partition gives no row, because its columns are listed with its parent.
constexpr std::string_view table_access_sql =
    "SELECT has_table_privilege(oid, 'SELECT') FROM pg_class WHERE oid = $1::regclass AND NOT "
    "relispartition";
constexpr std::string_view sample_bytes_sql =
    "SELECT sum(pg_relation_size(oid))::bigint FROM pg_class WHERE relnamespace = "
    "pg_my_temp_schema()";

bool is_declared(const Table& table, const Column& column) {
    return (table.primary() != nullptr && table.primary()->columns == Names{column.name} &&
            column.has_default) ||
           std::ranges::any_of(table.references, [&](const ForeignKey& key) {
               return std::ranges::contains(key.columns, column.name);
           });
}

/// Spells "buyerId", "BuyerID" and buyer_ids alike, as buyer_id.
std::string normalized_name(const std::string& identifier) {
    std::string name;
    for (const char c : bare(identifier)) {
        if (c >= 'A' && c <= 'Z' && !name.empty() && name.back() >= 'a' && name.back() <= 'z') {
            name += '_';
        }
        name += c;
    }
    name = lower_case(name);
    if (name.ends_with("_ids")) {
        name.pop_back();
    }
    return name;
}

/// Whether the column is `guest`, `guestid` or `guest_id` and the table `guest` or `guests`.
bool is_named_after(const std::string& column, const std::string& table) {
    std::string singular = normalized_name(table);
    if (singular.ends_with('s')) {
        singular.pop_back();
    }
    return column == singular || column == singular + "id" || column == singular + "_id";
}

/// Whether the column can hold the old keys, but not the new ones.
bool holds_only_old_keys(const Column& column, const Conversion& conversion) {
    const Column element{column.name, column.type.substr(0, column.type.find('['))};
    return element.is_integer() && element.type != conversion.type;
}

void by_values(
    pg::Session& session,
    const Conversion& conversion,
    const std::string& table,
    const Column& column,
    std::vector<Remark>& found
) {
    const auto sql = column.type.starts_with("json") ? json_numbers_sql : text_numbers_sql;
    for (const pg::Row field : session.run(fmt::format(fmt::runtime(sql), table, column.name))) {
        Names parents;
        for (const Member& member : conversion.members) {
            const std::string matches =
                fmt::format(matches_sql, member.name, member.pairs[0].old_column);
            if (member.has_key && session.boolean(matches, field.text(1))) {
                parents.push_back(member.name);
            }
        }
        if (!parents.empty()) {
            found.push_back(
                {"values_match",
                 table,
                 fmt::format(
                     "{}{} holds numbers that are keys of {}",
                     column.name,
                     field.text(0),
                     joined(parents)
                 )}
            );
        }
    }
}

/// md5 stands in for uuid-ossp, which only the first revision installs.
std::string sample_work(const Table& table, const Conversion& conversion, const Member& member) {
    std::string sql;
    Names values;
    for (const Pair& pair : member.pairs) {
        sql +=
            fmt::format("ALTER TABLE pg_temp.sample ADD {} {};", pair.new_column, conversion.type);
        values.push_back(
            pair.new_column + " = " +
            (conversion.is_uuid() ? "md5(" + pair.old_column + "::text)::uuid" : pair.old_column)
        );
    }
    sql += fmt::format("UPDATE pg_temp.sample SET {};", joined(values));
    for (const Index& index : table.indexes) {
        if (std::ranges::count(member.twins, index.name, &Twin::old_name) > 0) {
            sql += fmt::format(
                "CREATE INDEX ON pg_temp.sample {};", renamed(index.body, member.renames())
            );
        }
    }
    if (conversion.is_uuid() && member.has_key) {
        sql += fmt::format(
            "CREATE TEMP TABLE map (old_id bigint PRIMARY KEY, new_key uuid UNIQUE);"
            "INSERT INTO pg_temp.map SELECT {}, {} FROM pg_temp.sample",
            member.pairs[0].old_column,
            member.pairs[0].new_column
        );
    }
    return sql;
}

}  // namespace

std::optional<Remark> reference_by_name(
    const Conversion& conversion, const std::string& table, const Column& column
) {
    if (!holds_only_old_keys(column, conversion)) {
        return std::nullopt;
    }
    const std::string name = normalized_name(column.name);
    std::optional<Remark> found;
    // taps.tap_id is the table's own number.
    if (name.ends_with("_id") && !is_named_after(name, table)) {
        found = {"id_without_key", table, column.name + " has no foreign key"};
    }
    for (const Member& member : conversion.members) {
        if (member.name == table && std::ranges::contains(member.old_columns(), column.name)) {
            return std::nullopt;
        }
        if (!member.has_key) {
            continue;
        }
        const std::string key = normalized_name(member.pairs[0].old_column);
        if (is_named_after(name, member.name) ||
            (key != "id" && (name == key || name.ends_with("_" + key)))) {
            found = {"same_name", table, column.name + " is named like the key of " + member.name};
        }
    }
    return found;
}

std::vector<Remark> soft_references(
    pg::Session& session, const Schema& schema, const Conversion& conversion
) {
    const pg::Transaction limited(session, sampling_limits);
    const Names text_types{"text", "character varying", "character", "json", "jsonb"};
    std::vector<Remark> found;
    int sampled = 0;
    for (const auto& [name, table] : schema.tables) {
        const pg::Result access = session.query(table_access_sql, name);
        if (access.empty()) {
            continue;
        }
        const bool readable = access[0].boolean(0);
        int passed_over = 0;
        for (const Column& column : table.columns) {
            if (conversion.members.empty() || is_declared(table, column)) {
                continue;
            }
            if (const auto named = reference_by_name(conversion, name, column)) {
                found.push_back(*named);
            }
            if (!conversion.is_uuid() || !std::ranges::contains(text_types, column.type)) {
                continue;
            }
            if (readable && ++sampled <= max_sampled_columns) {
                by_values(session, conversion, name, column, found);
            } else {
                ++passed_over;
            }
        }
        if (passed_over > 0) {
            found.push_back(
                {"not_sampled",
                 name,
                 fmt::format(
                     "{} sampled",
                     counted(passed_over, "text column wasn't", "text columns weren't")
                 )}
            );
        }
    }
    return found;
}

std::optional<Estimate> estimate(
    pg::Session& session, const Table& table, const Conversion& conversion, const Member& member
) {
    const pg::Transaction rolled_back(session, sampling_limits);
    std::int64_t rows = 0;
    try {
        const std::string copy = fmt::format(
            "CREATE TEMP TABLE sample (LIKE {0} INCLUDING INDEXES);"
            "INSERT INTO pg_temp.sample SELECT * FROM {0} LIMIT 5000",
            member.name
        );
        rows = session.run(copy).affected();
    } catch (const Error& error) {
        if (error.code() != "read_only" && error.code() != "insufficient_privilege") {
            throw;
        }
        return std::nullopt;
    }
    const std::int64_t bytes = session.integer(sample_bytes_sql);
    const auto begin = std::chrono::steady_clock::now();
    session.run(sample_work(table, conversion, member));
    const auto took =
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begin);
    const auto scaled = [&](std::int64_t value) {
        return rows == 0 ? value : value * std::max(table.rows, rows) / rows;
    };
    return Estimate{rows, scaled(session.integer(sample_bytes_sql) - bytes), scaled(took.count())};
}

}  // namespace tapline::rekey
