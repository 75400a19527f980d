#include "central/schema/rekey/contract.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/hazards.hpp"
#include "central/schema/rekey/phases.hpp"
#include "central/schema/rekey/settling.hpp"
#include "central/schema/rekey/triggers.hpp"
#include "central/schema/rekey/verify.hpp"
#include "central/schema/rekey/views.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::rekey {

namespace {

// DROP COLUMN would silently take along every index and constraint that has no copy. NOT NULL,
// which is a constraint from PostgreSQL 18 on, was set on the new column in dual mode.
constexpr std::string_view dependents_sql = R"sql(
        SELECT format('%s depends on %s.%s', pg_describe_object(d.classid, d.objid, d.objsubid), m.name, p.old_column)
        FROM {schema}.pair p JOIN {schema}.member m USING (member)
        JOIN pg_attribute a ON a.attrelid = to_regclass(m.name) AND quote_ident(a.attname) = p.old_column
        JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = a.attrelid AND d.refobjsubid = a.attnum
        LEFT JOIN pg_class c ON d.classid = 'pg_class'::regclass AND c.oid = d.objid
        LEFT JOIN pg_index i ON i.indexrelid = c.oid
        LEFT JOIN pg_constraint k ON d.classid = 'pg_constraint'::regclass AND k.oid = d.objid
        LEFT JOIN pg_trigger g ON d.classid = 'pg_trigger'::regclass AND g.oid = d.objid
        LEFT JOIN pg_attrdef f ON d.classid = 'pg_attrdef'::regclass AND f.oid = d.objid
        LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
        LEFT JOIN pg_class v ON v.oid = r.ev_class
        WHERE (c.relkind = 'S' OR f.adnum = a.attnum OR k.contype = 'n'
                OR {recreates_views} AND v.relkind = 'v' AND v.relpersistence <> 't'
                OR coalesce(c.relname, g.tgname) ~ '^[!~]?{name}_') IS NOT TRUE
            AND NOT EXISTS (SELECT FROM {twins} w JOIN {schema}.member o USING (member)
                WHERE to_regclass(o.name) = coalesce(i.indrelid, k.conrelid)
                    AND w.old_name = quote_ident(coalesce(c.relname, k.conname))))sql";

// A use is stored once a minute, so it may be a minute younger than its row.
constexpr std::string_view users_sql = R"sql(
        UNION SELECT CASE u.how WHEN 'hidden' THEN format('this role needs pg_read_all_stats to see the program %L', u.program)
            ELSE format('the program %L %ss %s by an old column', u.program, u.how, m.name) END
        FROM (SELECT member, program, how, seen_at + interval '1 minute' AS seen_at FROM {schema}.old_use
            UNION ALL SELECT member, program, how, seen_at FROM {schema}.old_sessions()) u
        JOIN {schema}.member m USING (member)
        WHERE u.seen_at > now() - interval '{quiet} seconds' AND u.program <> ALL ({ignored}))sql";

constexpr std::string_view guard_sql = R"sql(
DECLARE
    reasons text;
BEGIN
    PERFORM pg_stat_clear_snapshot();
    reasons := (SELECT string_agg(DISTINCT why, '; ') FROM ({}) AS blockers (why));
    IF reasons IS NOT NULL THEN
        RAISE EXCEPTION 'the old columns are still needed: %', left(reasons, 2000)
            USING HINT = 'nothing was dropped; see `tapline-central rekey status` and `rekey verify`';
    END IF;
END )sql";

// $1 table, $2 column
constexpr std::string_view old_column_sql = R"sql(
SELECT quote_literal(col_description(a.attrelid, a.attnum)), pg_get_expr(f.adbin, f.adrelid),
    pg_get_serial_sequence($1, $2), CASE a.attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' END,
    concat('START ', s.seqstart, ' INCREMENT ', s.seqincrement, ' MINVALUE ', s.seqmin, ' CACHE ', s.seqcache,
        ' MAXVALUE ' || nullif(nullif(s.seqmax, 2147483647), 32767), CASE WHEN s.seqcycle THEN ' CYCLE' END),
    (SELECT d.refobjid::regclass FROM pg_depend d JOIN pg_sequence ON seqrelid = d.refobjid
        WHERE d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid LIMIT 1),
    quote_literal(obj_description(s.seqrelid, 'pg_class')), nullif(a.attstattarget, -1), array_to_string(a.attoptions, ', ')
FROM pg_attribute a LEFT JOIN pg_attrdef f ON f.adrelid = a.attrelid AND f.adnum = a.attnum
LEFT JOIN pg_sequence s ON s.seqrelid = pg_get_serial_sequence($1, $2)::regclass
WHERE a.attrelid = $1::text::regclass AND a.attname = $2::text
)sql";

/// Each member is SQL, and is empty if the column has no such thing.
struct OldColumn {
    std::string comment;
    std::string default_value;
    std::string owned_sequence;
    std::string identity;
    std::string sequence_options;
    std::string default_sequence;
    std::string sequence_comment;
    std::string statistics_target;
    std::string options;
};

// An identity's sequence can't move to another column.
constexpr std::string_view move_identity_sql =
    R"sql(    PERFORM set_config('tapline.rekey_last', coalesce(pg_sequence_last_value({4}), nextval({4}))::text, true);
    ALTER TABLE {0} ALTER {1} DROP IDENTITY;
    ALTER TABLE {0} ALTER {2} ADD GENERATED {3};
    PERFORM setval({4}, current_setting('tapline.rekey_last')::bigint);
)sql";

// $1 table, $2 old column, $3 new column. Returns the SQL that passes on the name of a NOT NULL
// constraint. That SQL may also run on a server before 18, which has no such names.
constexpr std::string_view not_null_name_sql = R"sql(
WITH named AS (
    SELECT a.attname, k.conname FROM pg_constraint k
    JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = k.conkey[1]
    WHERE k.conrelid = $1::text::regclass AND k.contype = 'n')
SELECT format('    IF EXISTS (SELECT FROM pg_constraint WHERE conrelid = %1$L::regclass AND conname = %2$L) THEN
        ALTER TABLE %1$s RENAME CONSTRAINT %2$I TO %3$I;
    END IF;
', $1::text, n.conname, o.conname)
FROM named o, named n WHERE o.attname = $2::text AND n.attname = $3::text
)sql";

std::string blockers_sql(const Conversion& conversion, const ContractTerms& terms) {
    // A bigint takes over the old name, so programs go on.
    const std::string sql = fmt::format(
        fmt::runtime(std::string(dependents_sql).append(conversion.is_uuid() ? users_sql : "")),
        fmt::arg("schema", conversion.schema()),
        fmt::arg("twins", conversion.stored_twins()),
        fmt::arg("recreates_views", !conversion.is_uuid()),
        fmt::arg("name", conversion.name),
        fmt::arg("quiet", terms.quiet.count()),
        fmt::arg("ignored", text_array(terms.ignored))
    );
    return conversion.is_uuid() ? sql : sql + "\n        UNION " + view_blockers_sql(conversion);
}

std::string unpaired_sql(const Conversion& conversion) {
    Names tables;
    for (const Member& member : conversion.members) {
        Names tests{is_unfilled(member)};
        for (const Pair& pair : member.pairs) {
            tests.push_back(conversion.is_mismatched(member, pair));
        }
        tables.push_back(fmt::format(
            "\n        SELECT {} WHERE EXISTS (SELECT FROM {} t\n        WHERE {})",
            draft::literal(member.name + " has rows without their pair"),
            member.name,
            joined(tests, "\n        OR ")
        ));
    }
    return joined(tables, " UNION ALL");
}

std::string guard(const std::string& blockers) {
    return "DO " + draft::body_literal(fmt::format(guard_sql, blockers)) + ";\n";
}

std::string comment_on(const std::string& object, const std::string& comment) {
    return comment.empty() ? "" : fmt::format("    COMMENT ON {} IS {};\n", object, comment);
}

std::string copy_column_settings(const Member& member, const Pair& pair, const OldColumn& old) {
    std::string sql = comment_on("COLUMN " + member.name + "." + pair.new_column, old.comment);
    if (!old.statistics_target.empty()) {
        sql +=
            alter(member, "ALTER " + pair.new_column + " SET STATISTICS " + old.statistics_target);
    }
    if (!old.options.empty()) {
        sql += alter(member, "ALTER " + pair.new_column + " SET (" + old.options + ")");
    }
    return sql;
}

/// A bigint goes on counting where the integer stopped.
std::string move_default(const Member& member, const Pair& pair, const OldColumn& old) {
    if (!old.identity.empty()) {
        return fmt::format(
                   move_identity_sql,
                   member.name,
                   pair.old_column,
                   pair.new_column,
                   fmt::format(
                       "{} AS IDENTITY (SEQUENCE NAME {} {})",
                       old.identity,
                       old.owned_sequence,
                       old.sequence_options
                   ),
                   draft::literal(old.owned_sequence)
               ) +
               comment_on("SEQUENCE " + old.owned_sequence, old.sequence_comment);
    }
    std::string sql;
    if (!old.default_value.empty()) {
        sql += alter(
            member, fmt::format("ALTER {} SET DEFAULT {}", pair.new_column, old.default_value)
        );
    }
    if (!old.owned_sequence.empty()) {
        sql += fmt::format(
            "    ALTER SEQUENCE {} OWNED BY {}.{};\n",
            old.owned_sequence,
            member.name,
            pair.new_column
        );
    }
    if (!old.default_sequence.empty()) {
        sql += fmt::format("    ALTER SEQUENCE {} AS bigint;\n", old.default_sequence);
    }
    return sql;
}

std::string replace_column(
    pg::Session& session,
    const Conversion& conversion,
    const Member& member,
    const Pair& pair,
    const OldColumn& old
) {
    const bool random = conversion.is_uuid() && member.is_key(pair);
    std::string sql = conversion.copy_grants(member, pair);
    sql += alter(
        member,
        "ALTER " + pair.new_column + (random ? " SET DEFAULT gen_random_uuid()" : " DROP DEFAULT")
    );
    sql += copy_column_settings(member, pair, old);
    const std::string drop = alter(member, "DROP " + pair.old_column);
    if (conversion.is_uuid()) {
        return sql + drop;
    }
    sql += move_default(member, pair, old) + drop +
           alter(member, "RENAME " + pair.new_column + " TO " + pair.old_column);
    const pg::Result rename =
        session.query(not_null_name_sql, member.name, bare(pair.old_column), bare(pair.new_column));
    return rename.rows() == 0 ? sql : sql + std::string(rename[0].text(0));
}

/// Programs recognise violations by the constraint's name.
std::string take_over_name(const Conversion& conversion, const Member& member, const Twin& twin) {
    switch (twin.kind) {
        case Twin::Kind::index:
            return fmt::format(
                "    ALTER INDEX {} RENAME TO {};\n",
                beside(member.name, twin.new_name),
                twin.old_name
            );
        case Twin::Kind::unique:
            return alter(
                member, "ADD CONSTRAINT " + twin.old_name + " UNIQUE USING INDEX " + twin.new_name
            );
        case Twin::Kind::foreign:
            return alter(member, "RENAME CONSTRAINT " + twin.new_name + " TO " + twin.old_name);
        case Twin::Kind::primary:
            return conversion.early_promotion ? ""
                                              : alter(
                                                    member,
                                                    "ADD CONSTRAINT " + twin.old_name +
                                                        " PRIMARY KEY USING INDEX " + twin.new_name
                                                );
    }
    return {};
}

/// Returns the comments and CLUSTER ON of the original, for the copy that has taken its name.
std::string settings_of_original(const Table& table, const Twin& twin) {
    const auto among = [&twin](const auto& originals) {
        for (const auto& original : originals) {
            if (original.name == twin.old_name && !original.extras.empty()) {
                return "   " + original.extras + "\n";
            }
        }
        return std::string();
    };
    return twin.kind == Twin::Kind::foreign ? among(table.references) : among(table.indexes);
}

/// Keys and names move in one transaction, so no program sees a key that isn't the primary one.
std::string drop_old_columns(pg::Session& session, const Conversion& conversion) {
    const Schema schema = read_schema(session);
    const RecreatedViews views =
        conversion.is_uuid() ? RecreatedViews{} : recreate_views(session, conversion);
    const pg::Transaction qualified(session, "SET LOCAL search_path = pg_catalog");
    Names tables;
    Names recreated = views.names;
    std::string links, columns, names;
    for (const Member& member : conversion.members) {
        tables.insert(tables.begin(), member.name);
        links += drop_triggers(conversion, member);
        for (const Twin& twin : member.twins) {
            if (twin.kind == Twin::Kind::foreign) {
                links += alter(member, "DROP CONSTRAINT " + twin.old_name);
            } else if (twin.kind == Twin::Kind::primary && !conversion.early_promotion) {
                columns += alter(member, "DROP CONSTRAINT " + twin.old_name);
            }
            names += take_over_name(conversion, member, twin);
            names += settings_of_original(schema.tables.at(find_table(schema, member.name)), twin);
        }
        for (const Pair& pair : member.pairs) {
            const auto old = pg::decode<OldColumn>(
                session.query(old_column_sql, member.name, bare(pair.old_column))[0]
            );
            columns += replace_column(session, conversion, member, pair, old);
            if (!conversion.is_uuid() && !old.identity.empty()) {
                recreated.push_back(old.owned_sequence);
            }
        }
    }
    const Bracket rights = keep_rights(recreated);
    // A query locks a view before its tables. In the other order, a busy view would never be free.
    return under_lock(
        tables, links + columns + names + views.create + rights.after, rights.before + views.drop
    );
}

void require_ready(pg::Session& session, const Position& position, const ContractTerms& terms) {
    const Conversion& conversion = position.conversion;
    if (position.whole + 1 != conversion.steps().size()) {
        throw Error(
            ErrorKind::refused,
            "wrong_phase",
            fmt::format(
                "the contract can be written only after {}_promote, but this database is at {}",
                conversion.name,
                position.last_whole()
            ),
            "nothing was written; `tapline-central rekey status` shows the next step"
        );
    }
    Names blockers = contract_blockers(session, conversion, terms);
    for (const auto& findings :
         {broken_integrity(session, position), untranslated_receipts(session, position)}) {
        for (const Remark& finding : findings) {
            blockers.push_back(finding.table + ": " + finding.message);
        }
    }
    if (!blockers.empty()) {
        throw Error(
            ErrorKind::refused,
            "old_key_in_use",
            "the old columns are still needed: " + printable(joined(blockers, "; "), 4'000),
            fmt::format(
                "nothing was written; {}, and see `rekey repair`. Pass --ignore NAME for a program "
                "or function that is listed but won't break",
                conversion.is_uuid()
                    ? "switch everything listed to the new columns"
                    : "keep the old column names, which the bigints take over. Correct the listed "
                      "functions, drop the other objects until the contract has run"
            )
        );
    }
}

}  // namespace

Names contract_blockers(
    pg::Session& session, const Conversion& conversion, const ContractTerms& terms
) {
    Names blockers = pg::first_column(session.run(fmt::format(
        "SELECT DISTINCT why FROM ({}) b (why) ORDER BY 1 LIMIT {}",
        blockers_sql(conversion, terms),
        max_old_uses
    )));
    std::ranges::move(
        function_blockers(session, conversion, terms.ignored), std::back_inserter(blockers)
    );
    for (const std::string& table : positional_inserts_in_rules(session, conversion)) {
        blockers.push_back("the settling rules insert into " + table + " without a column list");
    }
    if (std::string rules = old_columns_in_rules(session, conversion); !rules.empty()) {
        blockers.insert(blockers.begin(), std::move(rules));
    }
    return blockers;
}

revision::NewRevision contract_of(
    pg::Session& session, const Position& position, const ContractTerms& terms
) {
    require_ready(session, position, terms);
    const Conversion& conversion = position.conversion;
    revision::NewRevision contract;
    contract.id = conversion.steps().back();
    contract.message = "drop the integer keys";
    contract.phase = revision::Phase::contract;
    contract.irreversible = conversion.is_uuid()
                                ? "the old ids remain only in the maps of " + conversion.schema()
                                : "new ids may not fit the old type";
    const std::string blockers = blockers_sql(conversion, terms) + "\n        UNION " +
                                 function_guard_sql(session, conversion, terms.ignored);
    // The rows are read before any lock is taken. The guard for programs comes after that long
    // read, and before the locks, so that a refusal never holds up the bar.
    contract.sql = guard(unpaired_sql(conversion)) + guard(blockers) +
                   drop_old_columns(session, conversion) + drop_trigger_functions(conversion);
    return contract;
}

}  // namespace tapline::rekey
