#include "central/db/pg/row_copy.hpp"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

namespace {

// $1 the table
constexpr std::string_view columns_sql = R"sql(
SELECT quote_ident(a.attname), format_type(a.atttypid, a.atttypmod), coalesce(a.attnum = ANY(k.conkey), false),
    CASE WHEN t.typcategory <> 'N' THEN '' WHEN t.typname ~ '^int[248]$' THEN 'integer' ELSE t.typname END
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_constraint k ON k.conrelid = a.attrelid AND k.contype = 'p'
WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
ORDER BY a.attnum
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

/// PostgreSQL, Appendix A: data exceptions, integrity constraints, a view's check, a trigger's
/// RAISE.
bool breaks_a_rule(const Error& error) {
    const std::string state_class = error.sqlstate().substr(0, 2);
    return state_class == "22" || state_class == "23" || state_class == "44" || state_class == "P0";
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

}  // namespace

SharedTable shared_table(Session& from, Session& to, const std::string& name) {
    const Result known = from.query(columns_sql, name);

    struct Type {
        std::string_view name;
        std::string_view number;
    };

    std::map<std::string_view, Type> ours;
    for (const Row row : known) {
        ours[row.text(0)] = {row.text(1), row.text(3)};
    }
    SharedTable table;
    table.name = name;
    for (const Row theirs : to.query(columns_sql, name)) {
        const auto same = ours.find(theirs.text(0));
        if (same == ours.end()) {
            continue;
        }
        const std::string column(theirs.text(0));
        table.columns.push_back(column);
        if (same->second.name != theirs.text(1)) {
            table.retyped.push_back(column);
        }
        if (!theirs.text(3).empty()) {
            table.numbers.push_back(column);
            if (same->second.number != theirs.text(3)) {
                table.remade.push_back(column);
            }
        }
        if (theirs.boolean(2)) {
            table.key.push_back(column);
            table.key_types.emplace_back(theirs.text(1));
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
    std::string same;
    for (const std::string& column : table.key) {
        same += fmt::format("t.{0} = r.{0} AND ", column);
    }
    const std::string update = fmt::format(
        "UPDATE {0} AS t SET {1} FROM unnest($1::text[]) AS given(j), "
        "json_populate_record(NULL::{0}, given.j::json) AS r WHERE {2} {3} RETURNING 1",
        table.name,
        set,
        same,
        where
    );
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
