#include "central/schema/rekey/hazards.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/key_usage.hpp"
#include "central/schema/rekey/settling.hpp"
#include "central/schema/rekey/views.hpp"
#include "common/error.hpp"

namespace tapline::rekey {

namespace {

// Pairs each converted table with the functions that may use it. PostgreSQL records no dependencies
// for a function's text, and dynamic SQL can't be parsed, so this searches the text. tapline's own
// trigger functions get their columns as arguments.
constexpr std::string_view related_functions_sql = R"sql(
        SELECT p.oid, p.oid::regproc::text AS name, m.member, m.name AS table_name, g.oid IS NOT NULL AS is_trigger,
            g.tgoldtable, g.tgnewtable, s.sequence_name,
            r.is_related AND t.code ~* m.old_pattern AS names_old, r.is_related AND t.code ~* m.new_pattern AS names_new,
            t.code ~* ('insert[[:space:]]+into([[:space:]]+[^[:space:](]*)?' || m.name_pattern
                || '[[:space:](]*(as[[:space:]]+[^[:space:](]+[[:space:](]+)?'
                || '(overriding[[:space:]]|(values|select|table|with)[[:>:]])'
                || '|merge[[:space:]]+into([[:space:]]+only)?([[:space:]]+[^[:space:](]*)?' || m.name_pattern
                || '[^;]*[[:<:]]insert[[:space:]]+(overriding|values)[[:>:]]') AS seems_positional,
            t.code ~* '[[:<:]]insert[[:space:]][^;]*(select|[,.])[[:space:]]*[*]' AS seems_to_insert_star,
            t.code ~* '(select|returning|[,.])[[:space:]]*[*]' AS has_star,
            left(encode(sha256(convert_to(regexp_replace(concat(m.name, p.proname, t.code, t.signature),
                '[[:space:]]', '', 'g'), 'UTF8')), 'hex'), 16) AS digest
        FROM (VALUES {members}) m (member, name, old_columns, name_pattern, old_pattern, new_pattern)
        JOIN pg_proc p ON p.oid >= 16384 AND p.prokind <> 'a' AND p.pronamespace::regnamespace::text !~ '^tapline_rekey'
        LEFT JOIN pg_trigger g ON g.tgfoid = p.oid AND g.tgrelid = to_regclass(m.name),
        LATERAL (SELECT concat_ws(' ', replace(encode(g.tgargs, 'escape'), chr(92) || '000', ' '),
                CASE WHEN p.pronamespace::regnamespace::text <> 'tapline' THEN p.prosrc END),
            concat(' ', pg_get_function_arguments(p.oid), ' ', pg_get_function_result(p.oid))) t (code, signature),
        LATERAL (SELECT g.oid IS NOT NULL OR t.code <> '' AND t.code || t.signature ~* m.name_pattern) r (is_related),
        LATERAL (SELECT min(quote_ident(c.relname)) FROM pg_attribute a
            JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = a.attrelid AND d.refobjsubid = a.attnum
            JOIN pg_class c ON d.classid = 'pg_class'::regclass AND c.oid = d.objid AND c.relkind = 'S'
            WHERE a.attrelid = to_regclass(m.name) AND quote_ident(a.attname) = ANY (m.old_columns)
                AND strpos(lower(t.code), lower(c.relname)) > 0) s (sequence_name)
        WHERE p.oid::regproc::text <> ALL ({ignored}) AND (r.is_related OR s.sequence_name IS NOT NULL))sql";

// {} the related functions, $1 the converted tables
constexpr std::string_view function_sources_sql = R"sql(
SELECT f.name, f.member, f.is_trigger, f.tgoldtable, f.tgnewtable, t.typrelid = to_regclass(f.table_name),
    f.sequence_name, f.names_old, f.names_new, f.seems_positional, f.seems_to_insert_star,
    p.pronamespace::regnamespace::text = 'tapline', l.lanname, pg_get_functiondef(p.oid), p.prosrc,
    t.typrelid = ANY ($1::regclass[]),
    coalesce((SELECT string_agg(atttypid::regtype::text, ',' ORDER BY attnum) FROM pg_attribute
            WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped),
        (SELECT string_agg(a.type::regtype::text, ',' ORDER BY a.n)
            FROM unnest(p.proallargtypes, p.proargmodes) WITH ORDINALITY a (type, mode, n) WHERE a.mode IN ('o', 'b', 't')),
        nullif(t.oid::regtype::text, 'void'))
FROM ({}) f JOIN pg_proc p ON p.oid = f.oid JOIN pg_language l ON l.oid = p.prolang JOIN pg_type t ON t.oid = p.prorettype
ORDER BY f.name, f.member
)sql";

struct RelatedFunction {
    std::string name;
    int member = 0;
    bool is_trigger = false;
    std::string old_transition_table;
    std::string new_transition_table;
    bool returns_row = false;
    std::string sequence;
    bool names_old = false;
    bool names_new = false;
    bool seems_positional = false;
    bool seems_to_insert_star = false;
    bool is_taplines = false;
    std::string language;
    std::string definition;
    std::string body;
    bool result_is_widened = false;
    std::string result_types;
};

// {0} the related functions, {1} the digests of those that were checked, {2} whether it is a uuid
constexpr std::string_view changed_functions_sql = R"sql(
        SELECT format('the function %s uses %s and has changed since the contract was written; write the contract again',
            f.name, f.table_name)
        FROM ({0}) f
        WHERE f.digest <> ALL ({1}) AND (f.names_old OR f.seems_positional OR f.has_star
            OR CASE WHEN {2} THEN f.sequence_name IS NOT NULL ELSE f.names_new END))sql";

// PostgreSQL never narrows an argument, so a call fails if no overload has a wider type there.
// $1 schema or '', $2 function, $3 number of arguments, $4 position, $5 parameter or ''
constexpr std::string_view takes_only_integer_sql = R"sql(
SELECT coalesce(bool_or(t.typname IN ('int2', 'int4'))
    AND NOT bool_or(t.typname NOT IN ('int2', 'int4') AND t.typcategory IN ('N', 'P')), false)
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
JOIN pg_type t ON t.oid = CASE WHEN $5::text = '' THEN p.proargtypes[$4::int - 1]
    ELSE coalesce(p.proallargtypes[array_position(p.proargnames, $5::text)],
        p.proargtypes[array_position(p.proargnames, $5::text) - 1]) END
WHERE $1::name IN ('', n.nspname) AND p.proname = $2::name
    AND $3::int BETWEEN p.pronargs - p.pronargdefaults AND p.pronargs
)sql";

// Leaves out what a conversion copies or creates: sequences, indexes, keys, defaults and its
// triggers. $1 table, $2 old columns, $3 new columns, $4 the conversion's name
constexpr std::string_view column_dependents_sql = R"sql(
SELECT CASE WHEN r.ev_type = '1' THEN pg_describe_object('pg_class'::regclass, r.ev_class, 0)
        ELSE pg_describe_object(d.classid, d.objid, d.objsubid) END,
    CASE WHEN r.ev_type = '1' THEN pg_get_viewdef(r.ev_class) END, v.relkind IS NOT DISTINCT FROM 'm',
    min(quote_ident(a.attname)) FILTER (WHERE quote_ident(a.attname) = ANY ($2::text[]))
FROM pg_attribute a
JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = a.attrelid AND d.refobjsubid = a.attnum
LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
LEFT JOIN pg_class v ON v.oid = r.ev_class
LEFT JOIN pg_class c ON d.classid = 'pg_class'::regclass AND c.oid = d.objid
LEFT JOIN pg_constraint k ON d.classid = 'pg_constraint'::regclass AND k.oid = d.objid
LEFT JOIN pg_trigger g ON d.classid = 'pg_trigger'::regclass AND g.oid = d.objid
LEFT JOIN pg_attrdef f ON d.classid = 'pg_attrdef'::regclass AND f.oid = d.objid
WHERE a.attrelid = to_regclass($1) AND quote_ident(a.attname) = ANY ($2::text[] || $3::text[])
    AND (c.relkind IN ('S', 'i', 'I') OR k.contype IN ('p', 'u', 'f', 'n') OR f.adnum = a.attnum
        OR g.tgname ~ ('^[!~]?' || $4::text || '_')) IS NOT TRUE
GROUP BY 1, 2, 3 ORDER BY 1
)sql";

struct ColumnDependent {
    std::string description;
    std::string view_query;  ///< empty unless it is a view
    bool is_materialized = false;
    std::string old_column;  ///< empty if it uses only new columns
};

constexpr std::string_view narrow_sequences_sql = R"sql(
SELECT DISTINCT 'narrow_sequence', format('%s.%I', c.relnamespace::regnamespace, c.relname),
    format('%I is a bigint, but its sequence %s ends at %s; `rekey write --in-place` widens the sequence of a key',
        a.attname, s.seqrelid::regclass, s.seqmax)
FROM pg_sequence s, LATERAL (
    SELECT refobjid, refobjsubid FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND objid = s.seqrelid AND refclassid = 'pg_class'::regclass
    UNION SELECT f.adrelid, f.adnum FROM pg_depend d JOIN pg_attrdef f ON d.classid = 'pg_attrdef'::regclass AND f.oid = d.objid
    WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = s.seqrelid) u (relid, attnum)
JOIN pg_attribute a ON a.attrelid = u.relid AND a.attnum = u.attnum JOIN pg_class c ON c.oid = u.relid
WHERE a.atttypid = 'bigint'::regtype AND s.seqmax BETWEEN 1 AND 2147483647 AND NOT s.seqcycle AND NOT c.relispartition
ORDER BY 2, 3
)sql";

constexpr std::string_view hazard_limits = "SET LOCAL lock_timeout = '10s'; SET LOCAL jit = off";

std::string related_functions(const Conversion& conversion, const Names& ignored) {
    Names rows;
    for (const Member& member : conversion.members) {
        rows.push_back(fmt::format(
            "({}, {}, {}, {}, {}, {})",
            member.number,
            draft::literal(member.name),
            text_array(member.old_columns()),
            word_pattern({member.name}),
            word_pattern(member.old_columns()),
            word_pattern(member.new_columns())
        ));
    }
    return fmt::format(
        fmt::runtime(related_functions_sql),
        fmt::arg("members", joined(rows, ",\n            ")),
        fmt::arg("ignored", text_array(ignored))
    );
}

KeyTable key_table_of(const Member& member) {
    KeyTable table{{bare(names_in(member.name).at(0)), bare(member.name)}, {}};
    for (const Pair& pair : member.pairs) {
        table.keys.push_back(bare(pair.old_column));
        table.keys.push_back(bare(pair.new_column));
    }
    return table;
}

KeyUsage usage_in_function(const RelatedFunction& function, const Member& member) {
    KeyTable table = key_table_of(member);
    table.is_trigger_row = function.is_trigger;
    table.is_result_row = function.returns_row;
    table.transition_tables = {function.old_transition_table, function.new_transition_table};
    std::erase(table.transition_tables, "");
    FunctionSource source{
        function.language,
        function.definition,
        function.body,
        split_at(function.result_types, ',')};
    std::erase(source.result_types, "");
    KeyUsage usage = key_usage(source, table);
    usage.inserts_by_position |= usage.is_opaque && function.seems_positional;
    usage.uses_row_by_position |= usage.is_opaque && function.seems_to_insert_star;
    usage.returns_key_as_integer &= !function.result_is_widened;
    return usage;
}

bool mentions_narrow_type(const std::string& definition) {
    const Names types{"integer", "int", "int4", "smallint", "int2"};
    return std::ranges::any_of(types, [&definition](const std::string& type) {
        return sql::mentions(definition, {"", type});
    });
}

class HazardFinder {
  public:
    HazardFinder(pg::Session& session, const Conversion& conversion, Method method)
        : session_(session), conversion_(conversion), is_phased_(method == Method::phased) {}

    void check_functions(const Names& ignored) {
        pg::Transaction limited(session_, hazard_limits);
        const std::string tables = pg::array_literal(conversion_.members, &Member::name);
        const std::string query =
            fmt::format(function_sources_sql, related_functions(conversion_, ignored));
        for (const auto& function :
             pg::decode_all<RelatedFunction>(session_.query(query, tables))) {
            check_function(function);
        }
        limited.commit();  // the watch counts each rollback as a failure
    }

    void check_dependents(const Member& member) {
        pg::Transaction limited(session_, hazard_limits);
        const Names old_columns = member.old_columns();
        const Names new_columns = member.new_columns();
        const pg::Result rows = session_.query(
            column_dependents_sql, member.name, old_columns, new_columns, conversion_.name
        );
        for (const auto& dependent : pg::decode_all<ColumnDependent>(rows)) {
            const Subject subject{"the " + dependent.description, member.name};
            const bool is_view = !dependent.view_query.empty();
            if (is_view) {
                check_expressions(
                    subject, key_usage_of_query(dependent.view_query, key_table_of(member))
                );
            }
            if (!is_phased_ || dependent.old_column.empty()) {
                continue;
            }
            if (is_view && !dependent.is_materialized && !conversion_.is_uuid()) {
                warn("view_recreated", subject, "is dropped and recreated by the contract");
            } else if (listed_dependents_.insert(dependent.description).second) {
                block(
                    "dependent",
                    subject,
                    fmt::format("depends on {}.{}", member.name, dependent.old_column)
                );
            }
        }
        limited.commit();
    }

    /// Finds what rests on the recreated views and can't be recreated itself.
    void check_view_dependents() {
        const pg::Result rows = session_.run(view_blockers_sql(conversion_));
        for (const std::string& sentence : pg::first_column(rows)) {
            add_once(hazards_.blockers, {"dependent", "", sentence});
        }
    }

    void check_rules() {
        for (const std::string& table : positional_inserts_in_rules(session_, conversion_)) {
            block(
                "positional_insert",
                {"the settling rules", table},
                fmt::format("insert into {} without a column list", table)
            );
        }
        const Subject rules{"the settling rules", "tapline.settling_rules"};
        try {
            if (const std::string uses = old_columns_in_rules(session_, conversion_);
                !uses.empty()) {
                hazards_.blockers.push_back({"old_column", rules.table, uses});
            }
        } catch (const Error& error) {
            if (error.code() != "read_only" && error.code() != "insufficient_privilege") {
                throw;
            }
            warn(
                "not_checked",
                rules,
                "weren't checked, because a temporary function can't be created"
            );
        }
    }

    [[nodiscard]] const Hazards& hazards() const { return hazards_; }

  private:
    struct Subject {
        std::string description;  ///< "the function credit"
        std::string table;
    };

    void check_function(const RelatedFunction& function) {
        const Member& member = conversion_.member(function.member);
        const Subject subject{"the function " + function.name, member.name};
        const bool is_uuid = conversion_.is_uuid();
        if (is_uuid && function.names_old) {
            block("old_column", subject, "names an old column of " + member.name);
        }
        if (is_uuid && !function.sequence.empty()) {
            block(
                "old_sequence",
                subject,
                fmt::format("uses the sequence {}, which the contract drops", function.sequence)
            );
        }
        if (!is_uuid && is_phased_ && function.names_new) {
            block(
                "temporary_column",
                subject,
                fmt::format(
                    "names a _big column of {}, which the contract renames; use the old name",
                    member.name
                )
            );
        }
        if (function.is_taplines) {
            return;
        }
        const KeyUsage usage = usage_in_function(function, member);
        check_expressions(subject, usage);
        if (is_phased_ && usage.inserts_by_position) {
            block(
                "positional_insert",
                subject,
                fmt::format("inserts into {} without a column list", member.name)
            );
        }
        if (is_phased_ && usage.uses_row_by_position) {
            block(
                "whole_row",
                subject,
                fmt::format(
                    "relies on the number and order of the columns of {}, which change from "
                    "{}_expand on",
                    member.name,
                    conversion_.name
                )
            );
        }
        if (!is_uuid) {
            check_declared_types(subject, function, usage);
        }
    }

    void check_declared_types(
        const Subject& subject, const RelatedFunction& function, const KeyUsage& usage
    ) {
        // RETURN QUERY fails at once. An SQL function casts its result and fails only at a large
        // key, so it stops only the contract, which has no downgrade.
        if (usage.returns_key_as_integer && (is_phased_ || function.language != "sql")) {
            block(
                "integer_result",
                subject,
                fmt::format("returns a key of {} as an integer; declare a bigint", subject.table)
            );
        } else if (function.names_old && mentions_narrow_type(function.definition)) {
            warn(
                "integer_variable",
                subject,
                "uses a key and declares an integer; a parameter or variable for the key needs a "
                "bigint"
            );
        } else if (function.names_old && usage.is_opaque) {
            warn("not_checked", subject, "uses a key in code that tapline can't parse");
        }
    }

    void check_expressions(const Subject& subject, const KeyUsage& usage) {
        if (conversion_.is_uuid()) {
            if (usage.orders_by_key) {
                warn(
                    "ordered_by_key",
                    subject,
                    fmt::format("orders {} by a key, but uuids have a random order", subject.table)
                );
            }
            return;
        }
        for (const KeyArgument& call : usage.arguments) {
            const pg::Result narrow = session_.query(
                takes_only_integer_sql,
                call.function.schema,
                call.function.name,
                call.argument_count,
                call.position,
                call.parameter
            );
            if (narrow[0].boolean(0)) {
                block(
                    "integer_argument",
                    subject,
                    fmt::format(
                        "passes a key of {} to {}, which takes no bigint",
                        subject.table,
                        call.function.text()
                    )
                );
            }
        }
    }

    void block(const char* code, const Subject& subject, const std::string& text) {
        add_once(hazards_.blockers, {code, subject.table, subject.description + " " + text});
    }

    void warn(const char* code, const Subject& subject, const std::string& text) {
        add_once(hazards_.warnings, {code, subject.table, subject.description + " " + text});
    }

    static void add_once(std::vector<Remark>& remarks, Remark remark) {
        if (std::ranges::count(remarks, remark.message, &Remark::message) == 0) {
            remarks.push_back(std::move(remark));
        }
    }

    pg::Session& session_;
    const Conversion& conversion_;
    bool is_phased_;
    std::set<std::string> listed_dependents_;  ///< a view that joins many tables is listed once
    Hazards hazards_;
};

}  // namespace

Hazards find_hazards(
    pg::Session& session, const Conversion& conversion, Method method, const Names& ignored
) {
    if (conversion.members.empty()) {
        return {};
    }
    HazardFinder finder(session, conversion, method);
    finder.check_functions(ignored);
    for (const Member& member : conversion.members) {
        finder.check_dependents(member);
    }
    if (method == Method::phased) {
        finder.check_rules();
    }
    if (method == Method::phased && !conversion.is_uuid()) {
        finder.check_view_dependents();
    }
    return finder.hazards();
}

Names function_blockers(pg::Session& session, const Conversion& conversion, const Names& ignored) {
    HazardFinder finder(session, conversion, Method::phased);
    finder.check_functions(ignored);
    Names sentences;
    for (const Remark& blocker : finder.hazards().blockers) {
        sentences.push_back(blocker.message);
    }
    return sentences;
}

std::string function_guard_sql(
    pg::Session& session, const Conversion& conversion, const Names& ignored
) {
    const std::string related = related_functions(conversion, ignored);
    const pg::Transaction limited(session, hazard_limits);
    const Names digests = pg::first_column(
        session.run(fmt::format("SELECT DISTINCT digest FROM ({}) f ORDER BY 1", related))
    );
    return fmt::format(changed_functions_sql, related, text_array(digests), conversion.is_uuid());
}

std::vector<Remark> advice_for_programs(const Conversion& conversion, Method method) {
    if (conversion.members.empty()) {
        return {};
    }
    std::vector<Remark> advice;
    const auto add = [&advice](const char* code, const std::string& text) {
        advice.push_back({code, "", text});
    };
    if (method == Method::phased) {
        add("column_order",
            fmt::format(
                "{}_expand adds columns and the contract changes their order, so no program may "
                "insert or read by position",
                conversion.name
            ));
    }
    if (!conversion.is_uuid()) {
        add("prepared_statements",
            "clients with prepared statements may have to reconnect when the columns change");
        return advice;
    }
    add("ordered_by_key",
        "uuids have a random order, so ORDER BY a key no longer finds the newest row");
    add("switch_programs",
        fmt::format(
            "programs can switch to the uuids from {}_dual on. But PostgreSQL allows GROUP BY the "
            "key alone, which ORMs write, only for the primary key: switch such a program {}",
            conversion.name,
            conversion.early_promotion ? "at the promotion"
                                       : "at the contract, and pass its name to --ignore"
        ));
    return advice;
}

std::vector<Remark> narrow_sequences(pg::Session& session) {
    return pg::decode_all<Remark>(session.run(narrow_sequences_sql));
}

}  // namespace tapline::rekey
