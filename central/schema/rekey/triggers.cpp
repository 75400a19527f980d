#include "central/schema/rekey/triggers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"

namespace tapline::rekey {

namespace {

using draft::literal;
using fmt::arg;

constexpr std::string_view description_sql = R"sql(CREATE SCHEMA {schema};
-- Each database draws its own namespace, so two bars that run these files get different keys.
CREATE TABLE {schema}.conversion (type text PRIMARY KEY, namespace uuid NOT NULL);
INSERT INTO {schema}.conversion VALUES ('{type}', gen_random_uuid());
CREATE TABLE {schema}.member (member int PRIMARY KEY, name text NOT NULL, promotion int NOT NULL,
    has_key boolean NOT NULL, name_pattern text NOT NULL, old_pattern text NOT NULL);
INSERT INTO {schema}.member VALUES
    {members};
CREATE TABLE {schema}.pair (place int PRIMARY KEY, member int NOT NULL, old_column text NOT NULL,
    new_column text NOT NULL, key_of int NOT NULL);
INSERT INTO {schema}.pair VALUES
    {pairs};
-- kind: 0 index, 1 unique constraint, 2 primary key, 3 foreign key
CREATE TABLE {schema}.twin (place int PRIMARY KEY, member int NOT NULL, old_name text NOT NULL,
    new_name text NOT NULL, kind int NOT NULL);
INSERT INTO {schema}.twin VALUES
    {twins};
CREATE FUNCTION {schema}.copy_grants(relation regclass, old_column name, new_column name) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT g.* FROM pg_attribute, aclexplode(attacl) g WHERE attrelid = relation AND attname = old_column LOOP
        EXECUTE format('GRANT %s (%I) ON %s TO %s %s', given.privilege_type, new_column, relation,
            CASE given.grantee WHEN 0 THEN 'PUBLIC' ELSE given.grantee::regrole::text END,
            CASE WHEN given.is_grantable THEN 'WITH GRANT OPTION' END);
    END LOOP;
END $$;
)sql";

// A program that knows only format 1 would write a contract that drops the primary keys without
// replacing them. It refuses to, because it finds no copies of them in `twin`.
constexpr std::string_view format_2_sql = R"sql(
-- In format 2 the contract moves the primary keys.
ALTER TABLE {0}.conversion ADD format int NOT NULL DEFAULT 2;
CREATE TABLE {0}.primary_twin (LIKE {0}.twin INCLUDING INDEXES);
INSERT INTO {0}.primary_twin SELECT * FROM {0}.twin WHERE kind = 2;
DELETE FROM {0}.twin WHERE kind = 2;
)sql";

constexpr std::string_view old_use_sql = R"sql(
-- Who uses the old columns. Writers never update or wait for a row here, so they can't block each other.
CREATE TABLE {schema}.old_use (member int, program text, how text, seen_at timestamptz,
    pid int DEFAULT pg_backend_pid(), PRIMARY KEY (member, program, how, seen_at, pid));
CREATE FUNCTION {schema}.note_use(int, text, text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM {schema}.old_use WHERE (member, program, how) = ($1, $2, $3)
            AND seen_at > now() - interval '1 minute') THEN
        RETURN;
    END IF;
    IF current_setting('transaction_isolation') = 'read committed' THEN
        DELETE FROM {schema}.old_use WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.old_use
            WHERE (member, program, how) = ($1, $2, $3) LIMIT 1000 FOR UPDATE SKIP LOCKED));
    END IF;
    INSERT INTO {schema}.old_use VALUES ($1, $2, $3, clock_timestamp());
END $$;
-- The last statement of each open session. A function, because a view on pg_stat_activity would hinder pg_upgrade.
CREATE FUNCTION {schema}.old_sessions() RETURNS TABLE (member int, program text, how text, seen_at timestamptz)
LANGUAGE sql AS $$
    SELECT m.member, a.application_name, CASE WHEN a.query = '<insufficient privilege>' THEN 'hidden'
        WHEN a.query ~* '^[[:space:]]*(insert|update|delete|merge)' THEN 'write' ELSE 'read' END,
        coalesce(a.query_start, now())
    FROM pg_catalog.pg_stat_activity a JOIN {schema}.member m
        ON a.query ~* m.name_pattern AND a.query ~* m.old_pattern OR a.query = '<insufficient privilege>'
    WHERE a.datname = current_database() AND a.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL
        AND a.application_name NOT IN ('tapline-central', 'tapline backup', 'pg_dump')
$$;
)sql";

constexpr std::string_view statement_use_body = R"sql(
BEGIN
    IF current_query() ~* TG_ARGV[1] THEN
        PERFORM {schema}.note_use(TG_ARGV[0]::int, current_setting('application_name'), 'write');
    END IF;
    RETURN NULL;
END )sql";

constexpr std::string_view key_map_sql = R"sql(
CREATE TABLE {map} (old_id bigint PRIMARY KEY, new_key uuid NOT NULL);
CREATE FUNCTION {schema}.derive{key}(uuid, bigint) RETURNS uuid LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN {ossp}.uuid_generate_v5($1, {prefix} || $2::text);
)sql";

// After the insert, so that ON CONFLICT DO NOTHING leaves no entry.
constexpr std::string_view remember_body = R"sql(
BEGIN
    INSERT INTO {map} VALUES (NEW.{old}, NEW.{new})
        ON CONFLICT (old_id) DO UPDATE SET new_key = excluded.new_key;
    RETURN NULL;
END )sql";

constexpr std::string_view own_key_sql = R"sql(
    IF TG_OP = 'INSERT' THEN
        NEW.{new} := coalesce(NEW.{new}, {value});
    ELSE
        NEW.{new} := coalesce(NEW.{new}, OLD.{new});
        IF (NEW.{old}, NEW.{new}) IS DISTINCT FROM (OLD.{old}, OLD.{new}) THEN
            RAISE restrict_violation USING MESSAGE = format('a key of %I can''t change while it is converted', TG_TABLE_NAME);
        END IF;
    END IF;)sql";

// OLD is NULL in an insert. The map is asked first because the parent's new column has no index
// yet; it lacks only the rows of the running statement.
constexpr std::string_view reference_sql = R"sql(
    IF NEW.{old} IS DISTINCT FROM OLD.{old} THEN
        wanted := {value};
        IF NEW.{new} IS NOT DISTINCT FROM OLD.{new} THEN
            by_old_key := by_old_key OR wanted IS NOT NULL;
        ELSIF NEW.{new} IS DISTINCT FROM wanted THEN
            RAISE foreign_key_violation USING MESSAGE = {differ};
        END IF;
        NEW.{new} := wanted;
    ELSIF NEW.{new} IS NULL AND OLD.{new} IS NOT NULL THEN
        NEW.{old} := NULL;
    ELSIF NEW.{new} IS DISTINCT FROM OLD.{new} THEN
        NEW.{old} := coalesce({itself}
            (SELECT m.old_id FROM {map} m WHERE m.new_key = NEW.{new}
                AND m.new_key = (SELECT p.{parent_new} FROM {parent} p WHERE p.{parent_old} = m.old_id)),
            (SELECT p.{parent_old} FROM {parent} p WHERE p.{parent_new} = NEW.{new}));
        IF NEW.{old} IS NULL THEN
            RAISE foreign_key_violation USING MESSAGE = {unknown};
        END IF;
    END IF;)sql";

// The action of the new foreign key may come before that of the old one.
constexpr std::string_view cascaded_sql =
    R"sql(    IF NEW.{0} = OLD.{0} AND NEW.{1} IS DISTINCT FROM OLD.{1} AND pg_trigger_depth() > 1 THEN
        NEW.{0} := NEW.{1};
    END IF;
)sql";

constexpr std::string_view pair_body = R"sql(
DECLARE
    wanted uuid;
    by_old_key boolean := false;
BEGIN{columns}
    IF by_old_key THEN
        PERFORM {schema}.note_use({member}, current_setting('application_name'), 'write');
    END IF;
    RETURN NEW;
END )sql";

/// It runs as the owner, because the bar's programs have no rights on the maps.
std::string trigger_function(
    const Conversion& conversion, const std::string& name, const std::string& body
) {
    return fmt::format(
        "CREATE FUNCTION {0}.{1}() RETURNS trigger\n"
        "LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS {2};\n"
        "REVOKE ALL ON FUNCTION {0}.{1}() FROM PUBLIC;\n",
        conversion.schema(),
        name,
        draft::body_literal(body)
    );
}

/// A row may refer to itself, and isn't in its table yet.
std::string from_itself(
    const std::string& column, const std::string& key, const std::string& other
) {
    return fmt::format("CASE WHEN NEW.{} = NEW.{} THEN NEW.{} END,", column, key, other);
}

std::string value_in_trigger(const Conversion& conversion, const Member& member, const Pair& pair) {
    std::string mapped = conversion.new_value(pair, "NEW");
    if (!conversion.is_uuid() || member.is_key(pair)) {
        return mapped;
    }
    const Member& parent = conversion.member(pair.key);
    const Pair& key = parent.pairs.front();
    return fmt::format(
        "coalesce({}(SELECT p.{} FROM {} p WHERE p.{} = NEW.{}),\n        {})",
        &parent == &member ? from_itself(pair.old_column, key.old_column, key.new_column) : "",
        key.new_column,
        parent.name,
        key.old_column,
        pair.old_column,
        mapped
    );
}

std::string both_ways_of(const Conversion& conversion, const Member& member, const Pair& pair) {
    const Member& parent = conversion.member(pair.key);
    const Pair& key = parent.pairs.front();
    const std::string column = member.name + "." + pair.new_column;
    return fmt::format(
        fmt::runtime(member.is_key(pair) ? own_key_sql : reference_sql),
        arg("old", pair.old_column),
        arg("new", pair.new_column),
        arg("value", value_in_trigger(conversion, member, pair)),
        arg("map", conversion.map(pair.key)),
        arg("parent", parent.name),
        arg("parent_old", key.old_column),
        arg("parent_new", key.new_column),
        arg("itself",
            &parent == &member ? from_itself(pair.new_column, key.new_column, key.old_column) : ""),
        arg("differ", literal(column + " and " + pair.old_column + " name different rows")),
        arg("unknown",
            literal(column + " names no row of " + parent.name + "; insert that row first"))
    );
}

/// Whether a last trigger sets the new columns from the old ones. A bigint needs nothing else, and
/// a uuid needs it where a trigger of the bar may have set an old column.
bool follows(const Conversion& conversion, const Table& table) {
    return !conversion.is_uuid() || table.has_before_triggers;
}

/// SQL: the variable in which the first trigger leaves the uuid for the last one. So the last one
/// can tell which column of the pair a trigger of the bar has set in between.
std::string handover(const Member& member, const Pair& pair) {
    return fmt::format("'tapline.rekey_{}_' || pg_trigger_depth()", &pair - member.pairs.data());
}

std::string follow_function(const Conversion& conversion, const Member& member) {
    std::string body = "\nDECLARE\n    wanted uuid;\n    by_old_key boolean;\nBEGIN\n";
    for (const Pair& pair : member.pairs) {
        if (!conversion.is_uuid()) {
            body += fmt::format(cascaded_sql, pair.old_column, pair.new_column);
        } else if (!member.is_key(pair)) {
            body += fmt::format(
                "    IF concat(NEW.{0}) <> current_setting({1}) THEN\n    NEW.{2} := OLD.{2};{3}\n "
                "   END IF;\n",
                pair.new_column,
                handover(member, pair),
                pair.old_column,
                both_ways_of(conversion, member, pair)
            );
        }
        const std::string when =
            conversion.is_uuid() && member.is_key(pair)
                ? fmt::format("TG_OP = 'INSERT' AND NEW.{} IS NULL", pair.new_column)
                : fmt::format(
                      "(NEW.{0}, NEW.{1}) IS DISTINCT FROM (OLD.{0}, OLD.{1})",
                      pair.old_column,
                      pair.new_column
                  );
        body += fmt::format(
            "    IF {} THEN\n        NEW.{} := {};\n    END IF;\n",
            when,
            pair.new_column,
            value_in_trigger(conversion, member, pair)
        );
    }
    return trigger_function(
        conversion, fmt::format("follow{}", member.number), body + "    RETURN NEW;\nEND "
    );
}

std::string pair_function(const Conversion& conversion, const Member& member, const Table& table) {
    std::string columns;
    for (const Pair& pair : member.pairs) {
        columns += both_ways_of(conversion, member, pair);
        if (table.has_before_triggers && !member.is_key(pair)) {
            columns += fmt::format(
                "\n    PERFORM set_config({}, concat(NEW.{}), true);",
                handover(member, pair),
                pair.new_column
            );
        }
    }
    return trigger_function(
        conversion,
        fmt::format("pair{}", member.number),
        fmt::format(
            fmt::runtime(pair_body),
            arg("columns", columns),
            arg("schema", conversion.schema()),
            arg("member", member.number)
        )
    );
}

std::string map_of(const Conversion& conversion, const Member& member, const std::string& ossp) {
    const auto filled_in = [&](std::string_view text) {
        return fmt::format(
            fmt::runtime(text),
            arg("schema", conversion.schema()),
            arg("map", conversion.map(member.number)),
            arg("key", member.number),
            arg("ossp", ossp),
            arg("prefix", literal(member.name + ":")),
            arg("old", member.pairs[0].old_column),
            arg("new", member.pairs[0].new_column)
        );
    };
    return filled_in(key_map_sql) +
           (is_referenced(conversion, member.number)
                ? filled_in("CREATE INDEX by_new_key{key} ON {map} (new_key);\n")
                : "") +
           trigger_function(conversion, filled_in("remember{key}"), filled_in(remember_body));
}

std::string description_of(const Conversion& conversion) {
    Names members, pairs, twins;
    for (const Member& member : conversion.members) {
        const auto add = [&](Names& rows, const std::string& from, const std::string& to, int more
                         ) {
            rows.push_back(fmt::format(
                "({}, {}, {}, {}, {})", rows.size(), member.number, literal(from), literal(to), more
            ));
        };
        members.push_back(fmt::format(
            "({}, {}, {}, {}, {},\n        {})",
            member.number,
            literal(member.name),
            member.group,
            member.has_key,
            word_pattern({member.name}),
            word_pattern(member.old_columns())
        ));
        for (const Pair& pair : member.pairs) {
            add(pairs, pair.old_column, pair.new_column, pair.key);
        }
        for (const Twin& twin : member.twins) {
            add(twins, twin.old_name, twin.new_name, static_cast<int>(twin.kind));
        }
    }
    return fmt::format(
        fmt::runtime(description_sql),
        arg("schema", conversion.schema()),
        arg("type", conversion.type),
        arg("members", joined(members, ",\n    ")),
        arg("pairs", joined(pairs, ",\n    ")),
        arg("twins", joined(twins, ",\n    "))
    );
}

/// Triggers fire in the order of their names: "!" before the bar's own, "~" after them.
std::string trigger_name(const Conversion& conversion, std::string_view job) {
    return fmt::format("{}{}_{}", job == "follow" ? '~' : '!', conversion.name, job);
}

}  // namespace

BothWays own_schema(const Conversion& conversion, const Schema& schema) {
    const std::string own = conversion.schema();
    BothWays sql{description_of(conversion), drop_trigger_functions(conversion)};
    if (!conversion.early_promotion) {
        sql.up += fmt::format(format_2_sql, own);
        sql.down += fmt::format("DROP TABLE {}.primary_twin;\n", own);
    }
    const bool installs = conversion.is_uuid() && schema.ossp_schema.empty();
    if (installs) {
        sql.up += "CREATE EXTENSION \"uuid-ossp\" SCHEMA public;\n";
    }
    if (conversion.is_uuid()) {
        sql.up += fmt::format(fmt::runtime(old_use_sql), arg("schema", own));
        sql.up += trigger_function(
            conversion,
            "statement_use",
            fmt::format(fmt::runtime(statement_use_body), arg("schema", own))
        );
        sql.down += fmt::format(
            "DROP FUNCTION {0}.note_use, {0}.old_sessions;\nDROP TABLE {0}.old_use;\n", own
        );
    }
    for (const Member& member : conversion.members) {
        if (conversion.is_uuid() && member.has_key) {
            sql.up += map_of(conversion, member, installs ? "public" : schema.ossp_schema);
            sql.down += fmt::format(
                "DROP FUNCTION {}.derive{};\nDROP TABLE {};\n",
                own,
                member.number,
                conversion.map(member.number)
            );
        }
        if (conversion.is_uuid()) {
            sql.up += pair_function(conversion, member, schema.tables.at(member.name));
        }
        if (follows(conversion, schema.tables.at(member.name))) {
            sql.up += follow_function(conversion, member);
        }
    }
    sql.down += fmt::format(
        "DROP FUNCTION {0}.copy_grants;\n"
        "DROP TABLE {0}.conversion, {0}.member, {0}.pair, {0}.twin;\nDROP SCHEMA {0};\n{1}",
        own,
        installs ? "DROP EXTENSION \"uuid-ossp\";\n" : ""
    );
    return sql;
}

std::string create_triggers(
    const Conversion& conversion, const Member& member, const Table& table
) {
    std::string sql;
    const auto add = [&](std::string_view job,
                         const std::string& event,
                         const char* each,
                         const std::string& call) {
        sql += fmt::format(
            "    CREATE TRIGGER \"{}\" {} ON {}\n        FOR EACH {} WHEN {}\n        EXECUTE "
            "FUNCTION {}.{};\n",
            trigger_name(conversion, job),
            event,
            member.name,
            each,
            conversion.is_not_filling(),
            conversion.schema(),
            call
        );
    };
    const std::string any_write = "BEFORE INSERT OR UPDATE";
    const std::string key_write = table.has_before_triggers ? any_write
                                                            : fmt::format(
                                                                  "{} OF {}, {}",
                                                                  any_write,
                                                                  joined(member.old_columns()),
                                                                  joined(member.new_columns())
                                                              );
    if (follows(conversion, table)) {
        add("follow", key_write, "ROW", fmt::format("follow{}()", member.number));
    }
    if (!conversion.is_uuid()) {
        return sql;
    }
    add("pair", key_write, "ROW", fmt::format("pair{}()", member.number));
    add("use",
        "AFTER INSERT OR UPDATE OR DELETE",
        "STATEMENT",
        fmt::format("statement_use({}, {})", member.number, word_pattern(member.old_columns())));
    if (member.has_key) {
        add("remember", "AFTER INSERT", "ROW", fmt::format("remember{}()", member.number));
    }
    return sql;
}

std::string drop_triggers(const Conversion& conversion, const Member& member) {
    std::string sql;
    for (const std::string& name : needed_triggers(conversion, member, true)) {
        sql += fmt::format("    DROP TRIGGER IF EXISTS \"{}\" ON {};\n", name, member.name);
    }
    return sql;
}

Names needed_triggers(const Conversion& conversion, const Member& member, bool with_follow) {
    if (!conversion.is_uuid()) {
        return {trigger_name(conversion, "follow")};
    }
    Names names{trigger_name(conversion, "pair"), trigger_name(conversion, "use")};
    if (member.has_key) {
        names.push_back(trigger_name(conversion, "remember"));
    }
    if (with_follow) {
        names.push_back(trigger_name(conversion, "follow"));
    }
    return names;
}

std::string drop_trigger_functions(const Conversion& conversion) {
    std::string sql = fmt::format(
        "SET LOCAL client_min_messages = warning;\nDROP FUNCTION IF EXISTS {}.statement_use",
        conversion.schema()
    );
    for (const Member& member : conversion.members) {
        sql += fmt::format(
            ",\n    {0}.pair{1}, {0}.follow{1}, {0}.remember{1}", conversion.schema(), member.number
        );
    }
    return sql + ";\n";
}

bool is_referenced(const Conversion& conversion, int key) {
    std::ptrdiff_t holders = 0;
    for (const Member& member : conversion.members) {
        holders += std::ranges::count(member.pairs, key, &Pair::key);
    }
    return holders > 1;
}

}  // namespace tapline::rekey
