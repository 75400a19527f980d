// Indexes, table constraints and extended statistics.
#include <algorithm>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"

namespace tapline::draft::ddl {

namespace {

/// A constraint's index has the constraint's name.
std::string index_name(const Diff& diff) {
    return identifier(diff.kind() == "index" ? diff.id.name() : diff.id.part());
}

std::string index_reference(const Diff& diff) {
    return fmt::format("INDEX {}.{}", identifier(diff.id.schema()), index_name(diff));
}

std::string cluster_sql(const Diff& diff) {
    if (!diff.changed("clustered")) {
        return {};
    }
    const ObjectId& table = diff.schema.at(diff.id).of;
    if (diff.has("clustered")) {
        return statement("ALTER TABLE {} CLUSTER ON {}", table.sql(), index_name(diff));
    }
    // WITHOUT CLUSTER would also undo the choice of another index.
    const bool has_other = std::ranges::any_of(diff.schema.objects, [&](const auto& entry) {
        return entry.second.of == table && entry.second.attributes.contains("clustered");
    });
    return has_other ? "" : statement("ALTER TABLE {} SET WITHOUT CLUSTER", table.sql());
}

/// The attribute lists column numbers with their targets, such as "1: 300, 2: 50".
std::string index_statistics(const Diff& index) {
    if (!index.changed("statistics")) {
        return {};
    }
    catalog::Attributes targets;
    for (const std::string& entry : split_list(index.old_value("statistics"))) {
        targets[entry.substr(0, entry.find(':'))] = "-1";
    }
    for (const std::string& entry : split_list(index.value("statistics"))) {
        targets[entry.substr(0, entry.find(':'))] = entry.substr(entry.find(' ') + 1);
    }
    std::string sql;
    for (const auto& [column, target] : targets) {
        sql += statement(
            "ALTER {} ALTER COLUMN {} SET STATISTICS {}", index.reference(), column, target
        );
    }
    return sql;
}

std::string index_settings(const Diff& diff) {
    return alter_storage(diff, index_reference(diff)) + cluster_sql(diff) + index_statistics(diff);
}

std::string statistics_target(const Diff& statistics) {
    if (!statistics.changed("target")) {
        return {};
    }
    return statement(
        "ALTER {} SET STATISTICS {}", statistics.reference(), statistics.value("target", "-1")
    );
}

}  // namespace

std::string create_index(const Diff& index) {
    std::string definition = index.value("definition");
    if (index.has("tablespace")) {
        const std::size_t where = find_keyword(definition, "WHERE");
        definition.insert(
            where == std::string::npos ? definition.size() : where - 1,
            " TABLESPACE " + identifier(index.value("tablespace"))
        );
    }
    return statement("{}", definition) + index_settings(index.with_applied({"tablespace"}));
}

Alteration alter_index(const Diff& index) {
    return index.changed("definition") ? std::nullopt : Alteration(index_settings(index));
}

std::string create_constraint(const Diff& constraint) {
    std::string definition = constraint.value("definition");
    Diff settings = constraint.with_applied({"options"});
    KeyText key;
    const bool is_key = read_key(definition, key);
    if (is_key) {
        // pg_get_constraintdef() leaves out the storage of a key's index.
        std::string storage = with_clause(constraint);
        if (constraint.has("tablespace")) {
            storage += " USING INDEX TABLESPACE " + identifier(constraint.value("tablespace"));
            settings.after.erase("tablespace");
        }
        definition.insert(definition.size() - key.timing.size(), storage);
    }
    // Without ONLY, PostgreSQL would choose the names of the partitions' indexes.
    const bool only = (is_key || definition.starts_with("EXCLUDE")) &&
                      constraint.schema.is_partitioned(constraint.id.whole());
    const std::string table = (only ? "ONLY " : "") + constraint.id.sql();
    const std::string name = identifier(constraint.id.part());
    return statement("ALTER TABLE {} ADD CONSTRAINT {} {}", table, name, definition) +
           index_settings(settings);
}

Alteration alter_constraint(const Diff& constraint) {
    // A foreign key's triggers have generated names, so only recreating it enables them again.
    if (constraint.had("switched off") && !constraint.has("switched off")) {
        return std::nullopt;
    }
    if (constraint.old_value("definition") == constraint.value("definition") + " NOT VALID") {
        return statement(
            "ALTER TABLE {} VALIDATE CONSTRAINT {}",
            constraint.id.sql(),
            identifier(constraint.id.part())
        );
    }
    return alter_index(constraint);
}

std::optional<catalog::Attributes> index_for_key(const Diff& constraint) {
    KeyText key;
    if (!read_key(constraint.value("definition"), key) ||
        find_keyword(key.columns, "OVERLAPS") != std::string::npos ||
        constraint.schema.is_partitioned(constraint.id.whole())) {
        return std::nullopt;
    }
    catalog::Attributes index;
    index["definition"] = fmt::format(
        "CREATE UNIQUE INDEX {} ON {} USING btree {}{}{}{}",
        index_name(constraint),
        constraint.id.sql(),
        key.columns,
        key.include,
        key.nulls_not_distinct ? " NULLS NOT DISTINCT" : "",
        with_clause(constraint)
    );
    if (constraint.has("tablespace")) {
        index["tablespace"] = constraint.value("tablespace");
    }
    return index;
}

std::string create_key_using_index(const Diff& constraint) {
    KeyText key;
    if (!read_key(constraint.value("definition"), key)) {
        return {};
    }
    const std::string add = statement(
        "ALTER TABLE {0} ADD CONSTRAINT {1} {2} USING INDEX {1}{3}",
        constraint.id.sql(),
        index_name(constraint),
        key.primary ? "PRIMARY KEY" : "UNIQUE",
        key.timing
    );
    return add + cluster_sql(constraint);
}

std::string create_statistics(const Diff& statistics) {
    return statement("{}", statistics.value("definition")) + statistics_target(statistics);
}

Alteration alter_statistics(const Diff& statistics) {
    return statistics.changed("definition") ? std::nullopt
                                            : Alteration(statistics_target(statistics));
}

}  // namespace tapline::draft::ddl
