#include "central/db/pg/row_copy.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

namespace {

// $1 the table
constexpr std::string_view columns_sql = R"sql(
SELECT quote_ident(a.attname), format_type(a.atttypid, a.atttypmod), coalesce(a.attnum = ANY(k.conkey), false),
    CASE WHEN t.typcategory <> 'N' THEN '' WHEN t.typname ~ '^int[248]$' THEN 'integer' ELSE t.typname END, t.typcategory,
    CASE WHEN t.typname ~ '^int[248]$' THEN 'integer' WHEN t.typname IN ('text', 'varchar') THEN 'text'
        WHEN t.typname = 'numeric' THEN 'numeric ' || (a.atttypmod & 65535) ELSE '' END,
    CASE WHEN t.typlen > 0 THEN t.typlen WHEN a.atttypmod < 0 THEN 2147483647 ELSE a.atttypmod END
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_constraint k ON k.conrelid = a.attrelid AND k.contype = 'p'
WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
ORDER BY a.attnum
)sql";

struct CopiedColumn {
    std::string name;
    std::string type;
    bool is_key = false;
    std::string number;
    std::string category;
    std::string family;  ///< its types differ only in their width; may be empty
    std::int64_t width = 0;

    [[nodiscard]] bool is_wider_than(const CopiedColumn& other) const {
        return !family.empty() && family == other.family && width >= other.width;
    }
};

// $1 the table, $2 quoted columns
constexpr std::string_view unique_index_sql = R"sql(
SELECT FROM pg_index i WHERE i.indrelid = to_regclass($1) AND i.indisunique AND i.indisvalid AND i.indpred IS NULL
    AND i.indexprs IS NULL AND NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = i.indrelid
        AND a.attnum = ANY (i.indkey[0:i.indnkeyatts - 1]) AND NOT (a.attnotnull AND quote_ident(a.attname) = ANY ($2::text[])))
)sql";
constexpr std::string_view triggers_sql = R"sql(
SELECT format('ALTER TABLE ONLY %I.%I DISABLE TRIGGER %I;', n.nspname, c.relname, t.tgname),
    format('ALTER TABLE ONLY %I.%I ENABLE %s %I;', n.nspname, c.relname,
        CASE t.tgenabled WHEN 'A' THEN 'ALWAYS TRIGGER' ELSE 'TRIGGER' END, t.tgname)
FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE NOT t.tgisinternal AND t.tgenabled IN ('O', 'A') AND n.nspname <> 'tapline' AND pg_has_role(c.relowner, 'USAGE')
    -- Those of a key conversion give a copied row its other key.
    AND (SELECT pronamespace::regnamespace::text FROM pg_proc WHERE oid = t.tgfoid) !~ '^tapline_rekey[0-9]+$'
)sql";
constexpr std::string_view sequences_sql = R"sql(
SELECT quote_ident(a.attname), pg_get_serial_sequence($1, a.attname)
FROM pg_attribute a WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped
    AND pg_get_serial_sequence($1, a.attname) IS NOT NULL
)sql";

/// "t.a, t.b"
std::string columns_of(const SharedTable& table, std::string_view alias) {
    return fmt::format("{0}.{1}", alias, joined(table.columns, fmt::format(", {}.", alias)));
}

std::string key_sql(const SharedTable& table) {
    return fmt::format("json_build_array(t.{})::text", joined(table.key, ", t."));
}

/// Row t of the table has the key given.k (text of a JSON array). Every name is qualified: tables
/// of the bar have columns called t and k.
std::string match_sql(const SharedTable& table) {
    std::vector<std::string> same;
    for (std::size_t i = 0; i < table.key.size(); ++i) {
        same.push_back(
            fmt::format("t.{} = (given.k::json ->> {})::{}", table.key[i], i, table.key_types[i])
        );
    }
    return joined(same, " AND ");
}

/// $1 a snapshot (snapshot_of) or NULL. An age wraps after 2^31 transactions: a row too many is
/// looked at then, never one too few.
std::string written_since(std::string_view what, const SharedTable& table) {
    return fmt::format(
        "SELECT {} FROM {} AS t WHERE $1::text IS NULL OR age(t.xmin) <= age($1::text::xid)",
        what,
        table.name
    );
}

ArrayBuilder array_of_texts(std::span<const std::string> texts) {
    ArrayBuilder values;
    for (const std::string& text : texts) {
        values.text(text);
    }
    return values;
}

void insert_part(
    Session& to,
    const std::string& sql,
    std::span<const std::string> rows,
    std::vector<std::string>& done
) {
    if (rows.empty()) {
        return;
    }
    ArrayBuilder given = array_of_texts(rows);
    try {
        Savepoint savepoint(to);
        const Result inserted = to.query(sql, given);
        savepoint.release();
        for (const Row row : inserted) {
            done.emplace_back(row.text(0));
        }
        return;
    } catch (const Error& error) {
        if (!breaks_a_rule(error)) {
            throw;
        }
    }
    if (const std::size_t half = rows.size() / 2; half > 0) {
        insert_part(to, sql, rows.first(half), done);
        insert_part(to, sql, rows.subspan(half), done);
    }
}

/// What the server says of a row that was left out, without the values that it names.
std::string reason_for(Session& to, const std::string& insert, const std::string& row) {
    ArrayBuilder given;
    given.text(row);
    try {
        const Savepoint undone(to);
        static_cast<void>(to.query(insert, given));
    } catch (const Error& error) {
        const std::string_view said = error.what();
        const std::string_view line = said.substr(0, said.find('\n'));
        const std::size_t text = line.find_first_not_of(' ', line.find(':') + 1);
        return std::string(text == std::string_view::npos ? line : line.substr(text));
    }
    return "a conflicting row already exists";
}

/// Sets the table's key to the primary key among `keyed`, unless `other` can't be compared with it.
bool take_key(
    SharedTable& table,
    const std::vector<CopiedColumn>& keyed,
    const std::vector<CopiedColumn>& other
) {
    std::vector<std::string> key, types;
    for (const CopiedColumn& column : keyed) {
        if (!column.is_key) {
            continue;
        }
        const auto same = std::ranges::find(other, column.name, &CopiedColumn::name);
        if (same == other.end() || same->category != column.category) {
            return false;
        }
        key.push_back(column.name);
        types.push_back(same->is_wider_than(column) ? same->type : column.type);
    }
    table.key = std::move(key);
    table.key_types = std::move(types);
    return !table.key.empty();
}

/// $1 rows as JSON
std::string update_sql(const SharedTable& table, std::string_view set, std::string_view where) {
    std::string same;
    for (const std::string& column : table.key) {
        same += fmt::format("t.{0} = r.{0} AND ", column);
    }
    return fmt::format(
        "UPDATE {0} AS t SET {1} FROM unnest($1::text[]) AS given(j), "
        "json_populate_record(NULL::{0}, given.j::json) AS r WHERE {2} {3} RETURNING 1",
        table.name,
        set,
        same,
        where
    );
}

}  // namespace

/// PostgreSQL, Appendix A: data exceptions, integrity constraints, a view's check, a trigger's
/// RAISE.
bool breaks_a_rule(const Error& error) {
    const std::string state_class = error.sqlstate().substr(0, 2);
    return state_class == "22" || state_class == "23" || state_class == "44" || state_class == "P0";
}

SharedTable shared_table(Session& from, Session& to, const std::string& name) {
    const auto ours = decode_all<CopiedColumn>(from.query(columns_sql, name));
    const auto theirs = decode_all<CopiedColumn>(to.query(columns_sql, name));
    SharedTable table;
    table.name = name;
    for (const CopiedColumn& column : theirs) {
        const auto same = std::ranges::find(ours, column.name, &CopiedColumn::name);
        if (same == ours.end()) {
            continue;
        }
        table.columns.push_back(column.name);
        if (same->type != column.type) {
            table.retyped.push_back(column.name);
            if (!same->is_wider_than(column)) {
                table.converted.push_back(column.name);
            }
        }
        if (!column.number.empty()) {
            table.numbers.push_back(column.name);
            if (same->number != column.number) {
                table.remade.push_back(column.name);
            }
        }
    }
    // The contract of a key conversion drops one of two keys.
    if (!take_key(table, theirs, ours) && take_key(table, ours, theirs)) {
        ArrayBuilder key = array_of_texts(table.key);
        if (to.query(unique_index_sql, name, key).empty()) {
            table.key.clear();
            table.key_types.clear();
        }
    }
    return table;
}

std::string insert_sql(const SharedTable& table, std::string_view source, std::string_view column) {
    return fmt::format(
        "INSERT INTO {0} ({1}) OVERRIDING SYSTEM VALUE SELECT {2} FROM {3}, "
        "json_populate_record(NULL::{0}, {4}) AS r",
        table.name,
        joined(table.columns),
        columns_of(table, "r"),
        source,
        column
    );
}

void read_pages(
    Session& from,
    std::string_view select,
    const Params& params,
    const std::function<void(const Result& page)>& use
) {
    from.exec_params(fmt::format("DECLARE tapline_pages NO SCROLL CURSOR FOR {}", select), params);
    const std::string fetch = fmt::format("FETCH {} FROM tapline_pages", page_rows);
    for (Result page = from.run(fetch); !page.empty(); page = from.run(fetch)) {
        use(page);
    }
    from.run("CLOSE tapline_pages");
}

std::vector<std::string> insert_what_fits(
    Session& to, const std::string& sql, const std::vector<std::string>& rows
) {
    std::vector<std::string> done;
    insert_part(to, sql, rows, done);
    return done;
}

void copy_rows(
    Session& from,
    Session& to,
    const SharedTable& table,
    std::string_view rows,
    const Params& params
) {
    const std::string insert = insert_sql(table, "unnest($1::text[]) AS j", "j::json");
    read_pages(
        from,
        fmt::format("SELECT to_json(t.*)::text {}", rows),
        params,
        [&](const Result& page) {
            ArrayBuilder given = array_of_texts(first_column(page));
            to.query(insert, given);
        }
    );
}

NewRows add_new_rows(
    Session& from, Session& to, const SharedTable& table, const std::optional<std::string>& since
) {
    NewRows found;
    if (table.key.empty()) {
        return found;
    }
    const std::string match = match_sql(table);
    const std::string missing = fmt::format(
        "SELECT given.k FROM unnest($1::text[]) AS given(k) WHERE NOT EXISTS (SELECT FROM {} AS t "
        "WHERE {})",
        table.name,
        match
    );
    const std::string whole = fmt::format(
        "SELECT to_json(t.*)::text, {} FROM unnest($1::text[]) AS given(k) JOIN {} AS t ON {}",
        key_sql(table),
        table.name,
        match
    );
    const std::string bare = insert_sql(table, "unnest($1::text[]) AS j", "j::json");
    const std::string insert = fmt::format(
        "{} ON CONFLICT DO NOTHING RETURNING json_build_array({})::text", bare, joined(table.key)
    );
    const std::string keys = written_since(key_sql(table), table);
    Params params;
    params.add(since);
    read_pages(from, keys, params, [&](const Result& page) {
        ArrayBuilder all = array_of_texts(first_column(page));
        ArrayBuilder lacking = array_of_texts(first_column(to.query(missing, all)));
        if (lacking.empty()) {
            return;
        }
        std::vector<std::string> rows;
        std::vector<std::string> names;
        for (const Row row : from.query(whole, lacking)) {
            rows.emplace_back(row.text(0));
            names.emplace_back(row.text(1));
        }
        const auto done = insert_what_fits(to, insert, rows);
        found.added.insert(found.added.end(), done.begin(), done.end());
        found.left += static_cast<std::int64_t>(rows.size() - done.size());
        if (found.left == 0 || !found.why.empty()) {
            return;
        }
        const std::set<std::string_view> there(done.begin(), done.end());
        const auto first = std::find_if(names.begin(), names.end(), [&](const auto& name) {
            return !there.contains(name);
        });
        found.why = reason_for(to, bare, rows.at(static_cast<std::size_t>(first - names.begin())));
    });
    return found;
}

std::int64_t update_rows(
    Session& from,
    Session& to,
    const SharedTable& table,
    std::string_view set,
    std::string_view where,
    const std::optional<std::string>& since
) {
    if (table.key.empty()) {
        return 0;
    }
    const std::string update = update_sql(table, set, where);
    Params params;
    params.add(since);
    const std::string rows = written_since("to_json(t.*)::text", table);
    std::int64_t updated = 0;
    read_pages(from, rows, params, [&](const Result& page) {
        updated +=
            static_cast<std::int64_t>(insert_what_fits(to, update, first_column(page)).size());
    });
    return updated;
}

void sync_columns(
    Session& from,
    Session& to,
    const SharedTable& table,
    const std::vector<std::string>& columns,
    const std::optional<std::string>& since
) {
    if (columns.empty() || table.key.empty()) {
        return;
    }
    // Some types, such as json, have no equality.
    const std::string values = fmt::format("ROW(r.{})", joined(columns, ", r."));
    const std::string update = update_sql(
        table,
        fmt::format("({}) = {}", joined(columns), values),
        fmt::format("to_jsonb(ROW(t.{})) <> to_jsonb({})", joined(columns, ", t."), values)
    );
    // The values of other columns may no longer fit their old types.
    const std::string row = fmt::format(
        "(SELECT to_json(r.*)::text FROM (SELECT t.{}, t.{}) AS r)",
        joined(table.key, ", t."),
        joined(columns, ", t.")
    );
    Params params;
    params.add(since);
    read_pages(from, written_since(row, table), params, [&](const Result& page) {
        ArrayBuilder rows = array_of_texts(first_column(page));
        to.query(update, rows);
    });
}

std::string silence_triggers(Session& session) {
    std::string off, on;
    for (const Row row : session.run(triggers_sql)) {
        off += row.text(0);
        on += row.text(1);
    }
    if (!off.empty()) {
        session.run(off);
    }
    return on;
}

std::string snapshot_of(Session& session) {
    return std::string(
        session.run("SELECT pg_snapshot_xmin(pg_current_snapshot())::xid::text")[0].text(0)
    );
}

std::vector<std::string> sample_keys(Session& session, const SharedTable& table) {
    return first_column(session.run(
        fmt::format("SELECT {} FROM {} AS t LIMIT {}", key_sql(table), table.name, page_rows)
    ));
}

std::int64_t count_differing(
    Session& from,
    Session& to,
    const SharedTable& table,
    const std::vector<std::string>& values,
    std::span<const std::string> keys
) {
    const std::string select = fmt::format(
        "SELECT t.ctid IS NOT NULL, ROW({})::text FROM unnest($1::text[]) WITH ORDINALITY AS "
        "given(k, place) LEFT JOIN {} AS t ON {} ORDER BY given.place",
        joined(values),
        table.name,
        match_sql(table)
    );
    std::int64_t differing = 0;
    while (!keys.empty()) {
        const auto page = keys.first(std::min<std::size_t>(keys.size(), page_rows));
        keys = keys.subspan(page.size());
        ArrayBuilder given = array_of_texts(page);
        const Result theirs = from.query(select, given);
        const Result ours = to.query(select, given);
        for (int i = 0; i < ours.rows(); ++i) {
            const bool same =
                theirs[i].text(0) == ours[i].text(0) && theirs[i].text(1) == ours[i].text(1);
            differing += same ? 0 : 1;
        }
    }
    return differing;
}

void pass_sequences(Session& session, const std::string& table) {
    for (const Row row : session.query(sequences_sql, table)) {
        session.query(
            fmt::format(
                "SELECT setval($1::regclass, greatest((SELECT max({}) FROM {}), (SELECT last_value "
                "FROM {})))",
                row.text(0),
                table,
                row.text(1)
            ),
            row.text(1)
        );
    }
}

}  // namespace tapline::pg
