#include "central/ops/rollback/lost_rows.hpp"

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry_settings.hpp"
#include "common/error.hpp"
#include "common/sha256.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

// $1 table, $2 quoted column. Only a constant: evaluating nextval() would change something.
constexpr std::string_view constant_default_sql = R"sql(
SELECT format('(%s)::%s::text', pg_get_expr(d.adbin, d.adrelid), format_type(a.atttypid, a.atttypmod))
FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum
WHERE d.adrelid = to_regclass($1) AND quote_ident(a.attname) = $2 AND a.attgenerated = ''
    AND strpos(pg_get_expr(d.adbin, d.adrelid), '(') = 0
)sql";

// $1 table
constexpr std::string_view depth_sql = R"sql(
WITH RECURSIVE above (oid, depth) AS (
    SELECT to_regclass($1)::oid, 0
    UNION
    SELECT k.confrelid, a.depth + 1 FROM above a
    JOIN pg_constraint k ON k.contype = 'f' AND k.conrelid = a.oid AND k.confrelid <> a.oid WHERE a.depth < 20)
SELECT max(depth) FROM above
)sql";
constexpr std::string_view advance_sequences_sql = R"sql(
SELECT string_agg(format(E'SELECT setval(%1$L, greatest(coalesce(pg_sequence_last_value(%1$L), nextval(%1$L)), max(%2$I))) FROM %3$s;\n',
    pg_get_serial_sequence($1, attname), attname, $1), '')
FROM pg_attribute WHERE attrelid = to_regclass($1)
    AND CASE WHEN attnum > 0 AND NOT attisdropped AND attrelid = to_regclass($1) THEN pg_get_serial_sequence($1, attname) END IS NOT NULL
)sql";

// {0} a row's group, {1} the digest of its values, {2} the table; $1 groups
constexpr std::string_view group_sums_sql =
    "SELECT {0}, sum(hashtextextended({1}, 0)) FROM ONLY {2} AS t WHERE $1::text[] IS NOT NULL "
    "GROUP BY 1";
constexpr std::string_view digest_counts_sql =
    "SELECT {1}, count(*) FROM ONLY {2} AS t WHERE {0} = ANY($1) GROUP BY 1";

[[noreturn]] void leave_unlisted(const std::string& why) {
    throw Error(ErrorKind::refused, "unlisted", why, "");
}

void require_listable(std::size_t rows) {
    if (rows > most_lost_rows) {
        leave_unlisted(fmt::format("more than {} rows would have to be compared", most_lost_rows));
    }
}

/// A list that can't be made must not stand in the way of the rollback.
LostRows listed_if_possible(pg::Session& session, const std::function<LostRows()>& list) {
    try {
        const pg::Savepoint only_read(session);
        session.run(exact_text_sql);
        return list();
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg && error.code() != "unlisted") {
            throw;
        }
        return {strip_error_detail(error.what())};
    }
}

/// Two databases compare checksums of 65,536 groups of keys, so that only a few rows are read.
std::string group_of(const std::string& key) {
    return fmt::format("(hashtext({}) & 65535)::text", key);
}

}  // namespace

std::string confirmation_token(const LostRows& rows) {
    if (rows.lines.empty()) {
        return {};
    }
    const std::string digest =
        to_hex(sha256(fmt::format("{}{}", joined(rows.lines, "\n"), rows.checksum)));
    return fmt::format(
        "{}-row{}-{}", rows.lines.size(), rows.lines.size() == 1 ? "" : "s", digest.substr(0, 8)
    );
}

Subject RowsAtRisk::subject_in(pg::Session& session) const {
    auto subject = subject_of(session, base_, name_);
    if (!subject) {
        leave_unlisted(
            "the change has dropped or renamed it. A restore returns it to its state in the "
            "backup, so any later edits would be lost"
        );
    }
    return std::move(*subject);
}

void RowsAtRisk::describe(pg::Session& session, pg::Session& other) {
    subject_ = subject_in(session);
    table_ = pg::shared_table(session, other, subject_.table);
    if (table_.key.empty() && subject_.kind != Subject::Kind::new_table) {
        if (pg::shared_table(other, other, subject_.table).key.empty()) {
            leave_unlisted("the table has no primary key");
        }
        if (subject_.kind != Subject::Kind::table) {
            leave_unlisted("the change has replaced the primary key; see the rows of its table");
        }
    }
    depth_ = other.query(depth_sql, table_.name)[0].integer(0);
    sequences_sql_ = other.query(advance_sequences_sql, table_.name)[0].text(0);
    if (subject_.kind == Subject::Kind::table) {
        const auto& old = base_.at(subject_.table);
        std::erase_if(table_.columns, [&](const auto& column) {
            return !std::ranges::contains(old, column);
        });
    } else if (!subject_.column.empty()) {
        table_.columns = {subject_.column};
    }
}

std::string RowsAtRisk::key_sql() const {
    std::vector<std::string> parts;
    for (const std::string& column : table_.key) {
        parts.push_back(fmt::format(
            "{} || quote_literal(t.{}::text)", pg::quote_escaped(column + " = "), column
        ));
    }
    return parts.empty() ? "t.ctid::text" : fmt::format("({})", joined(parts, " || ' AND ' || "));
}

std::string RowsAtRisk::recent_sql() const {
    return since_.empty() ? "true"
                          : fmt::format("age(t.xmin) <= age({}::xid)", pg::quote_escaped(since_));
}

bool RowsAtRisk::is_compared(std::size_t column) const {
    return subject_.kind != Subject::Kind::table ||
           !is_settled(table_.name, table_.columns[column]);
}

std::vector<std::string> RowsAtRisk::values_sql(const Subject& subject) const {
    if (subject.kind == Subject::Kind::account) {
        return {fmt::format("coalesce(t.{} + {}, 0)::text", subject.column, subject.settled)};
    }
    std::vector<std::string> values;
    for (const std::string& column : table_.columns) {
        values.push_back(fmt::format("quote_nullable(t.{}::text)", column));
    }
    return values;
}

/// where: may use `given` as $1.
RowsAtRisk::Rows RowsAtRisk::read(
    pg::Session& session, const std::string& where, pg::ArrayBuilder& given
) const {
    return read_of(session, subject_in(session), where, given);
}

RowsAtRisk::Rows RowsAtRisk::read_of(
    pg::Session& session, const Subject& subject, const std::string& where, pg::ArrayBuilder& given
) const {
    const pg::Result found = session.query(
        fmt::format(
            "SELECT {}, {}, {} FROM ONLY {} AS t{} WHERE $1::text[] IS NOT NULL AND {} AND {} "
            "LIMIT {}",
            key_sql(),
            recent_sql(),
            joined(values_sql(subject)),
            table_.name,
            subject.join,
            subject.where,
            where,
            most_lost_rows + 1
        ),
        given
    );
    require_listable(static_cast<std::size_t>(found.rows()));
    Rows rows;
    for (const pg::Row one : found) {
        Row& row = rows[std::string(one.text(0))];
        row.is_recent = one.boolean(1);
        for (int column = 2; column < found.columns(); ++column) {
            row.values.emplace_back(one.text(column));
        }
    }
    return rows;
}

pg::ArrayBuilder RowsAtRisk::differing_groups(pg::Session& session, pg::Session& copy) const {
    struct Group {
        std::string keys;
        std::string values;
        bool is_recent = false;
    };

    const auto groups_of = [this](pg::Session& where) {
        const Subject subject = subject_in(where);
        std::string compared = key_sql();
        const auto values = values_sql(subject);
        for (std::size_t i = 0; i < values.size(); ++i) {
            compared += is_compared(i) ? " || ',' || " + values[i] : "";
        }
        std::map<std::string, Group> groups;
        for (const pg::Row row : where.run(fmt::format(
                 "SELECT {}, sum(hashtextextended({}, 0)), sum(hashtextextended({}, 0)), "
                 "bool_or({}) FROM ONLY {} AS t{} WHERE {} GROUP BY 1",
                 group_of(key_sql()),
                 key_sql(),
                 compared,
                 recent_sql(),
                 table_.name,
                 subject.join,
                 subject.where
             ))) {
            groups[std::string(row.text(0))] = {
                std::string(row.text(1)), std::string(row.text(2)), row.boolean(3)};
        }
        return groups;
    };
    auto now = groups_of(session);
    auto then = groups_of(copy);
    for (const auto& each : then) {
        now.try_emplace(each.first);
    }
    pg::ArrayBuilder differing;
    for (const auto& [number, group] : now) {
        if (group.keys != then[number].keys ||
            (group.is_recent && group.values != then[number].values)) {
            differing.text(number);
        }
    }
    return differing;
}

void RowsAtRisk::add_new(LostRows& lost, const std::string& key, const Row& now) const {
    std::vector<std::string> values;
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
        if (is_compared(i)) {
            values.push_back(fmt::format("{} = {}", table_.columns[i], now.values[i]));
        } else {
            lost.doubt = "pours were deducted from these new rows, and taps may send them again";
        }
    }
    if (subject_.column.empty()) {
        lost.lines.push_back(
            fmt::format("{}: this row would be removed: {}", table_.name, joined(values))
        );
        lost.has_inserts = true;
        lost.sql += fmt::format(
            "INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE VALUES ({});\n",
            table_.name,
            joined(table_.columns),
            joined(now.values)
        );
        return;
    }
    lost.lines.push_back(
        fmt::format("{} where {}: {} would be dropped", table_.name, key, values.front())
    );
    // The account of a new row comes back with that row's INSERT.
    if (subject_.kind == Subject::Kind::new_column) {
        lost.sql += fmt::format("UPDATE {} SET {} WHERE {};\n", table_.name, values.front(), key);
    }
}

void RowsAtRisk::add_changed(
    LostRows& lost, const std::string& key, const Row& now, const Row& then
) const {
    const bool account = subject_.kind == Subject::Kind::account;
    std::vector<std::string> changes;
    std::vector<std::string> sets;
    for (std::size_t i = 0; i < table_.columns.size(); ++i) {
        if (!is_compared(i) || now.values[i] == then.values[i]) {
            continue;
        }
        const std::string& column = table_.columns[i];
        changes.push_back(fmt::format(
            "{}{} is {} and would become {}",
            column,
            account ? " (before pours are deducted)" : "",
            now.values[i],
            then.values[i]
        ));
        // Pours go on being deducted from an account, so only the difference stays right.
        sets.push_back(
            account
                ? fmt::format("{0} = {0} + ({1}) - ({2})", column, now.values[i], then.values[i])
                : fmt::format("{} = {}", column, now.values[i])
        );
    }
    if (!sets.empty()) {
        lost.lines.push_back(fmt::format("{} where {}: {}", table_.name, key, joined(changes, "; "))
        );
        lost.sql += fmt::format("UPDATE {} SET {} WHERE {};\n", table_.name, joined(sets), key);
    }
}

LostRows RowsAtRisk::compare(const Rows& now, const Rows& then) const {
    LostRows lost;
    lost.depth = depth_;
    lost.retyped = !table_.retyped.empty();
    for (const auto& [key, row] : then) {
        if (!now.contains(key)) {
            lost.lines.push_back(
                fmt::format("{} where {}: this deleted row would come back", table_.name, key)
            );
            lost.deletes += fmt::format("DELETE FROM {} WHERE {};\n", table_.name, key);
        }
    }
    for (const auto& [key, row] : now) {
        const auto old = then.find(key);
        if (row.is_recent && old == then.end()) {
            add_new(lost, key, row);
        } else if (row.is_recent) {
            add_changed(lost, key, row, old->second);
        }
    }
    if (lost.has_inserts) {
        lost.sql += sequences_sql_;
    }
    return lost;
}

LostRows RowsAtRisk::unmatched(pg::Session& session, pg::Session& copy) {
    std::vector<std::string> values;
    for (const std::string& column : table_.columns) {
        if (!std::ranges::contains(table_.converted, column)) {
            values.push_back("t." + column);
        }
    }
    const std::string digest = fmt::format("md5(ROW({})::text)", joined(values));
    const auto only_in_failed = [&](const std::string& select, pg::ArrayBuilder& given) {
        std::map<std::string, std::string> restored;
        for (const pg::Row row : copy.query(select, given)) {
            restored.emplace(row.text(0), row.text(1));
        }
        pg::ArrayBuilder found;
        for (const pg::Row row : session.query(select, given)) {
            if (restored[std::string(row.text(0))] != row.text(1)) {
                found.text(row.text(0));
            }
        }
        require_listable(found.size());
        return found;
    };
    pg::ArrayBuilder nothing;
    pg::ArrayBuilder groups =
        only_in_failed(fmt::format(group_sums_sql, group_of(digest), digest, table_.name), nothing);
    pg::ArrayBuilder digests = only_in_failed(
        fmt::format(digest_counts_sql, group_of(digest), digest, table_.name), groups
    );
    table_ = pg::shared_table(session, session, table_.name);
    LostRows lost = compare(read(session, digest + " = ANY($1)", digests), {});
    lost.doubt = "the change replaced the key, so these new or edited rows need their old keys";
    return lost;
}

LostRows RowsAtRisk::dropped(pg::Session& session, bool filled) {
    return listed_if_possible(session, [&] {
        describe(session, session);
        std::string where = recent_sql();
        const pg::Result usual = session.query(constant_default_sql, table_.name, subject_.column);
        if (!filled && !usual.empty()) {
            where += fmt::format(
                " AND t.{}::text IS DISTINCT FROM {}", subject_.column, usual[0].text(0)
            );
        }
        pg::ArrayBuilder nothing;
        return compare(read(session, where, nothing), {});
    });
}

LostRows RowsAtRisk::beside(
    pg::Session& session, pg::Session& copy, const std::vector<std::string>& pours
) {
    return listed_if_possible(session, [&] {
        const pg::Savepoint only_read(copy);
        describe(session, copy);
        if (table_.key.empty()) {
            return unmatched(session, copy);
        }
        pg::ArrayBuilder groups = differing_groups(session, copy);
        const std::string where = group_of(key_sql()) + " = ANY($1)";
        Rows now = read(session, where, groups);
        Rows then = read(copy, where, groups);
        if (!pours.empty()) {
            const Subject settled_too{Subject::Kind::table, table_.name, {}};
            const std::string edited = "t.pour_id = ANY($1::text[]::uuid[])";
            pg::ArrayBuilder ids;
            for (const std::string& id : pours) {
                ids.text(id);
            }
            now.merge(read_of(session, settled_too, edited, ids));
            then.merge(read_of(copy, settled_too, edited, ids));
        }
        return compare(now, then);
    });
}

void RowsAtRisk::remember(pg::Session& session) {
    const auto read_them = [&] {
        describe(session, session);
        pg::ArrayBuilder nothing;
        remembered_ = read(session, recent_sql(), nothing);
        return LostRows();
    };
    unlisted_ = listed_if_possible(session, read_them).unlisted;
}

LostRows RowsAtRisk::altered(pg::Session& session) const {
    if (!unlisted_.empty()) {
        return {unlisted_};
    }
    return listed_if_possible(session, [&] {
        pg::ArrayBuilder keys;
        for (const auto& each : remembered_) {
            keys.text(each.first);
        }
        LostRows lost = compare(remembered_, read(session, key_sql() + " = ANY($1)", keys));
        lost.retyped = true;  // or converted by the downgrade in another way
        return lost;
    });
}

}  // namespace tapline::change
