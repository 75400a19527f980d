#include "central/schema/rekey/phases.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/triggers.hpp"
#include "common/strings.hpp"

namespace tapline::rekey {

namespace {

// Autovacuum yields only to somebody who has waited for a second. So the first lock, which blocks
// no reader or writer, may wait that long; everybody queues behind the later ones. The notices
// about renamed indexes and skipped drops are turned off, because they look like faults.
constexpr std::string_view locked_body = R"sql(
BEGIN
    LOCK TABLE {0} IN SHARE UPDATE EXCLUSIVE MODE;
    SET LOCAL lock_timeout = '20ms';
    SET LOCAL client_min_messages = warning;
{2}    LOCK TABLE {0} IN ACCESS EXCLUSIVE MODE;
{1}END )sql";

constexpr std::string_view promotable_body = R"sql(
DECLARE
    unfit text := (SELECT string_agg(w.new_name, ', ') FROM {0}.primary_twin w JOIN {0}.member m USING (member)
        WHERE NOT EXISTS (SELECT FROM pg_index JOIN pg_class c ON c.oid = indexrelid
            WHERE indrelid = to_regclass(m.name) AND quote_ident(c.relname) = w.new_name AND indisunique AND indisvalid));
BEGIN
    IF unfit IS NOT NULL THEN
        RAISE EXCEPTION 'the indexes for the new primary keys are missing or invalid: %', unfit
            USING HINT = 'see `tapline-central rekey verify`';
    END IF;
END )sql";

// It is NULL. Settling refuses a NOT NULL column that has no default and that its rules don't fill.
constexpr std::string_view trigger_default = "nullif('set by a trigger', 'set by a trigger')";

enum class Side { old_columns, new_columns };

std::string validate(const Member& member, const std::string& name) {
    return fmt::format("ALTER TABLE {} VALIDATE CONSTRAINT {};\n", member.name, name);
}

std::string drop_index(const std::string& table, const std::string& name) {
    return fmt::format("DROP INDEX CONCURRENTLY IF EXISTS {};\n", beside(table, name));
}

class PhaseWriter {
  public:
    PhaseWriter(const Plan& plan, const Schema& schema)
        : plan_(plan), conversion_(plan.conversion), schema_(schema) {}

    /// A table gets its columns and triggers at once, so no write can reach only one column.
    [[nodiscard]] BothWays expand() const {
        BothWays sql;
        for (const std::vector<int>& together : plan_.order) {
            Names tables;
            BothWays block;
            for (const int number : together) {
                const Member& member = conversion_.member(number);
                tables.push_back(member.name);
                block.down += drop_triggers(conversion_, member);
                for (const Pair& pair : member.pairs) {
                    add_column(member, pair, block);
                }
                block.up += create_triggers(conversion_, member, table(member));
            }
            sql.up += under_lock(tables, block.up);
            sql.down.insert(0, under_lock(tables, block.down));
        }
        return sql;
    }

    /// The way back leaves the values: they are right, and the triggers keep them so.
    [[nodiscard]] BothWays fill(const Paging& paging) const {
        BothWays sql;
        for (const Member& member : conversion_.members) {
            BothWays triggers;
            for (const std::string& each : table(member).update_triggers) {
                triggers.up +=
                    "    " + replaced_trigger(each, conversion_.is_not_filling()) + ";\n";
                triggers.down += "    " + replaced_trigger(each, "") + ";\n";
            }
            // Without statistics PostgreSQL expects few NULLs and reads the table for each page.
            const std::string analyze =
                fmt::format("ANALYZE {} ({});\n", member.name, joined(member.new_columns()));
            const std::string& key = table(member).page_key;
            sql.up += analyze + under_lock({member.name}, triggers.up);
            sql.up += fmt::format(
                "-- tapline: batch table={} key={} rows={} pause={}ms while={}\n{};\n",
                pg::quote_name(member.name),
                pg::quote_name(key),
                paging.rows,
                paging.pause_ms,
                pg::quote_name(is_unfilled(member)),
                fill_statement(conversion_, member, fmt::format("t.{} = ANY(:keys)", key))
            );
            sql.up += under_lock({member.name}, triggers.down) + analyze + "\n";
            sql.down += under_lock({member.name}, triggers.down);
        }
        return sql;
    }

    [[nodiscard]] BothWays indexes() const {
        BothWays sql;
        for (const Member& member : conversion_.members) {
            for (const Twin& twin : member.twins) {
                if (twin.kind != Twin::Kind::foreign) {
                    sql.up += create_index(member, twin, twin.new_name, Side::new_columns);
                    sql.down += drop_index(member.name, twin.new_name);
                }
            }
            // No trigger needs this index, and the fill is faster without it.
            if (conversion_.is_uuid() && member.has_key &&
                !is_referenced(conversion_, member.number)) {
                const std::string map = conversion_.map(member.number);
                const std::string name = fmt::format("by_new_key{}", member.number);
                sql.up += fmt::format("CREATE INDEX CONCURRENTLY {} ON {} (new_key);\n", name, map);
                sql.down += drop_index(map, name);
            }
        }
        return sql;
    }

    [[nodiscard]] BothWays dual() const {
        BothWays sql;
        for (const Member& member : conversion_.members) {
            require_values(member, sql);
            for (const Twin& twin : member.twins) {
                if (twin.kind != Twin::Kind::foreign) {
                    continue;
                }
                const Names tables{member.name, reference(member, twin).parent};
                sql.up += under_lock(tables, add_reference(member, twin, Side::new_columns));
                sql.up += validate(member, twin.new_name);
                sql.down +=
                    under_lock(tables, alter(member, "DROP CONSTRAINT IF EXISTS " + twin.new_name));
            }
        }
        return sql;
    }

    /// Dropping a primary key drops its index, so its columns get a spare one first.
    [[nodiscard]] BothWays promote(int group) const {
        BothWays sql;
        BothWays validations;  // come last, so that retreat can pass over them
        for (const Member& member : conversion_.members) {
            if (member.group != group) {
                continue;
            }
            const Twin& key = *std::ranges::find(member.twins, Twin::Kind::primary, &Twin::kind);
            const std::string spare = conversion_.spare_index(member);
            const Swap there = swap(member, key.new_name, Side::old_columns);
            const Swap back = swap(member, spare, Side::new_columns);
            sql.up += create_index(member, key, spare, Side::old_columns);
            sql.up += under_lock(there.tables, there.sql);
            validations.up += there.validations;
            sql.down +=
                create_index(member, key, "IF NOT EXISTS " + key.new_name, Side::new_columns);
            sql.down += under_lock(
                back.tables,
                fmt::format("    IF {} THEN\n{}    END IF;\n", is_promoted(member), back.sql)
            );
            sql.down += drop_index(member.name, spare);
            // An upgrade that was cut off may have left the old references unvalidated.
            sql.down += there.validations;
            validations.down += back.validations;
        }
        return {sql.up + validations.up, sql.down + validations.down};
    }

  private:
    struct Swap {
        Names tables;
        std::string sql;
        std::string validations;
    };

    [[nodiscard]] const Table& table(const Member& member) const {
        return schema_.tables.at(member.name);
    }

    [[nodiscard]] const ForeignKey& reference(const Member& member, const Twin& twin) const {
        return *std::ranges::find(table(member).references, twin.old_name, &ForeignKey::name);
    }

    void add_column(const Member& member, const Pair& pair, BothWays& sql) const {
        const Column& old = *table(member).column(pair.old_column);
        const auto set_default = [&](const std::string& column, const std::string& type) {
            sql.up += alter(
                member, fmt::format("ALTER {} SET DEFAULT {}::{}", column, trigger_default, type)
            );
        };
        sql.up += alter(member, fmt::format("ADD {} {}", pair.new_column, conversion_.type));
        sql.up += conversion_.copy_grants(member, pair);
        sql.down += alter(member, "DROP IF EXISTS " + pair.new_column);
        if (old.not_null) {
            set_default(pair.new_column, conversion_.type);
        }
        if (old.not_null && conversion_.is_uuid() && !member.is_key(pair)) {
            set_default(old.name, old.type);
            sql.down += alter(member, fmt::format("ALTER {} DROP DEFAULT", old.name));
        }
    }

    [[nodiscard]] std::string create_index(
        const Member& member, const Twin& twin, const std::string& name, Side side
    ) const {
        const Index& index = *std::ranges::find(table(member).indexes, twin.old_name, &Index::name);
        return fmt::format(
            "CREATE {}INDEX CONCURRENTLY {} ON {} {};\n",
            index.is_unique ? "UNIQUE " : "",
            name,
            member.name,
            in_tablespace(
                side == Side::new_columns ? renamed(index.body, member.renames()) : index.body,
                index.tablespace
            )
        );
    }

    [[nodiscard]] std::string add_reference(const Member& member, const Twin& twin, Side side)
        const {
        const ForeignKey& key = reference(member, twin);
        const bool is_new = side == Side::new_columns;
        const Member& parent = *std::ranges::find(conversion_.members, key.parent, &Member::name);
        const Renames own = is_new ? member.renames() : Renames{};
        const std::string action = fmt::format(
            "ADD CONSTRAINT {}\n        FOREIGN KEY ({}) REFERENCES {} ({}){} NOT VALID",
            is_new ? twin.new_name : twin.old_name,
            renamed(joined(key.columns), own),
            key.parent,
            renamed(joined(key.parent_columns), is_new ? parent.renames() : Renames{}),
            renamed(key.actions, own)
        );
        return alter(member, action) + (is_new ? "" : key.extras);
    }

    /// SET NOT NULL reads no rows after a validated CHECK.
    void require_values(const Member& member, BothWays& sql) const {
        Names tests;
        BothWays columns;
        for (const Pair& pair : member.pairs) {
            if (table(member).column(pair.old_column)->not_null) {
                tests.push_back(pair.new_column + " IS NOT NULL");
                columns.up += alter(member, fmt::format("ALTER {} SET NOT NULL", pair.new_column));
                columns.down +=
                    alter(member, fmt::format("ALTER {} DROP NOT NULL", pair.new_column));
            }
        }
        if (tests.empty()) {
            return;
        }
        const std::string check = conversion_.name + "_filled";
        const std::string add =
            fmt::format("ADD CONSTRAINT {} CHECK ({}) NOT VALID", check, joined(tests, " AND "));
        const std::string drop = alter(member, "DROP CONSTRAINT IF EXISTS " + check);
        sql.up += under_lock({member.name}, alter(member, add)) + validate(member, check);
        sql.up += under_lock({member.name}, columns.up + drop);
        sql.down += under_lock({member.name}, columns.down + drop);
    }

    /// Makes the index the primary key. The foreign keys that rest on the present one are added
    /// again in the same transaction, so they are enforced at every moment.
    [[nodiscard]] Swap swap(const Member& member, const std::string& index, Side present) const {
        const Index& primary = *table(member).primary();
        Swap swap{{member.name}, "", ""};
        std::string again;
        for (const Member& child : conversion_.members) {
            for (const Twin& twin : child.twins) {
                if (twin.kind != Twin::Kind::foreign ||
                    reference(child, twin).parent != member.name ||
                    !std::ranges::is_permutation(
                        reference(child, twin).parent_columns, primary.columns
                    )) {
                    continue;
                }
                const auto& name = present == Side::new_columns ? twin.new_name : twin.old_name;
                // Children first: a writer locks its table before the parent that it refers to.
                swap.tables.insert(swap.tables.begin(), child.name);
                swap.sql += alter(child, "DROP CONSTRAINT " + name);
                again += add_reference(child, twin, present);
                swap.validations += validate(child, name);
            }
        }
        swap.sql += alter(member, "DROP CONSTRAINT " + primary.name);
        swap.sql += alter(
            member, fmt::format("ADD CONSTRAINT {} PRIMARY KEY USING INDEX {}", primary.name, index)
        );
        swap.sql += primary.extras + again;
        return swap;
    }

    const Plan& plan_;
    const Conversion& conversion_;
    const Schema& schema_;
};

}  // namespace

std::string alter(const Member& member, const std::string& action) {
    return fmt::format("    ALTER TABLE {} {};\n", member.name, action);
}

std::string under_lock(
    const Names& tables, const std::string& statements, const std::string& first
) {
    if (statements.empty()) {
        return "";
    }
    Names once;
    for (const std::string& table : tables) {
        if (!std::ranges::contains(once, table)) {
            once.push_back(table);
        }
    }
    return "DO " + draft::body_literal(fmt::format(locked_body, joined(once), statements, first)) +
           ";\n";
}

std::string fill_statement(
    const Conversion& conversion, const Member& member, const std::string& where
) {
    Names values;
    for (const Pair& pair : member.pairs) {
        values.push_back(
            fmt::format("{0} = coalesce(t.{0}, {1})", pair.new_column, conversion.new_value(pair))
        );
    }
    std::string update = fmt::format(
        "UPDATE {} t SET\n    {}\nWHERE {}\n    AND {}",
        member.name,
        joined(values, ",\n    "),
        where,
        begin_filling
    );
    if (!conversion.is_uuid() || !member.has_key) {
        return update;
    }
    return fmt::format(
        "WITH filled (old_id, new_key) AS ({}\n    RETURNING t.{}, t.{})\n"
        "INSERT INTO {} SELECT old_id, new_key FROM filled ON CONFLICT DO NOTHING",
        update,
        member.pairs[0].old_column,
        member.pairs[0].new_column,
        conversion.map(member.number)
    );
}

std::vector<revision::NewRevision> phases_of(
    const Plan& plan, const Schema& schema, const Paging& paging
) {
    const Conversion& conversion = plan.conversion;
    const PhaseWriter writer(plan, schema);
    const Names ids = conversion.steps();
    std::vector<revision::NewRevision> all;
    const auto add = [&](const std::string& message,
                         revision::Phase phase,
                         const BothWays& sql,
                         bool in_one_transaction = false) {
        revision::NewRevision next;
        next.id = ids.at(all.size());
        next.message = message;
        next.phase = phase;
        next.sql = fmt::format(
            "-- tapline: upgrade{0}\n{1}\n-- tapline: downgrade{0}\n{2}",
            in_one_transaction ? "" : " transaction=off",
            sql.up,
            sql.down
        );
        all.push_back(std::move(next));
    };
    using revision::Phase;
    add("prepare " + conversion.type + " keys", Phase::expand, own_schema(conversion, schema), true
    );
    add("add columns and triggers", Phase::expand, writer.expand());
    add("give every row its new keys", Phase::migrate, writer.fill(paging));
    add("index the new columns", Phase::expand, writer.indexes());
    add("enforce both keys", Phase::expand, writer.dual());
    if (!conversion.early_promotion) {
        const std::string check = fmt::format(promotable_body, conversion.schema());
        add("check the future primary keys",
            Phase::expand,
            {"DO " + draft::body_literal(check) + ";\n", ""},
            true);
        return all;
    }
    for (int group = 1; group <= conversion.groups(); ++group) {
        const Member& first = *std::ranges::find(conversion.members, group, &Member::group);
        add("new primary key of " + first.name, Phase::expand, writer.promote(group));
    }
    return all;
}

}  // namespace tapline::rekey
