// ALTER TABLE … ADD, DROP and ALTER COLUMN, but for its type.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

std::string column_object(const std::string& table, const std::string& column) {
    return fmt::format("table {} column {}", table, column);
}

/// What the parser found behind a new column's type.
struct NewColumn {
    Column column;
    Node default_value;
    bool generated = false;  ///< serial, identity or GENERATED: a value of its own per row
    std::vector<Node> constraints;
    Domain domain;

    [[nodiscard]] bool filled() const {
        return generated || (default_value ? !is_null_constant(default_value) : domain.has_default);
    }
};

NewColumn read_new(const Catalog& catalog, Node definition) {
    NewColumn result;
    result.column = read_column(definition);
    result.domain = catalog.resolve_domain(result.column.type);
    result.generated = is_serial(type_of(definition["typeName"]));
    result.default_value = definition["raw_default"];
    for (const Node each : definition["constraints"].items()) {
        const std::string kind = each["contype"].text();
        if (kind == "CONSTR_DEFAULT") {
            result.default_value = each["raw_expr"];
        } else if (kind == "CONSTR_IDENTITY" || kind == "CONSTR_GENERATED") {
            result.generated = true;
        } else {
            result.constraints.push_back(each);
        }
    }
    return result;
}

/// Why every row has to be written; "": only the catalog changes.
std::string rewrite_reason(const NewColumn& added, const Catalog& catalog) {
    if (added.generated && !added.column.is_virtual) {
        return "each row gets a value of its own";
    }
    if (added.default_value ? is_volatile(added.default_value, catalog)
                            : added.domain.volatile_default) {
        return "its default is volatile, so each row gets a value of its own";
    }
    if (added.domain.constrained()) {
        return fmt::format("domain {} has constraints", added.column.type.name);
    }
    return {};
}

void judge_new_check(
    Statement& s, const std::string& object, const NewColumn& added, Node constraint, bool rewrites
) {
    const Node condition = constraint["raw_expr"];
    if (!rewrites) {
        s.find(
            Hazard::full_scan_under_lock,
            object,
            "the new column's CHECK is checked for every row, even if all values are NULL"
        );
    }
    const auto columns = columns_in(condition);
    const bool others = std::any_of(columns.begin(), columns.end(), [&](const std::string& each) {
        return each != added.column.name;
    });
    const bool null_refused = never_null_in(condition).contains(added.column.name);
    if (others || (null_refused && !added.filled())) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "the statement fails if an existing row violates the CHECK"
        );
    }
}

void judge_new_constraint(
    Statement& s, const std::string& table, const NewColumn& added, Node constraint, bool rewrites
) {
    const std::string object = column_object(table, added.column.name);
    const std::string kind = constraint["contype"].text();
    if (constraint["not_enforced"].flag()) {
        return;
    }
    if (kind == "CONSTR_UNIQUE" || kind == "CONSTR_PRIMARY") {
        s.find(
            Hazard::index_build_under_lock,
            object,
            "its index is built while nobody can read or write the table",
            safe_key_build(s.catalog, table)
        );
        s.grows_with("table " + table);
        if (added.filled() && !added.generated && !is_volatile(added.default_value, s.catalog)) {
            s.find(
                Hazard::fails_on_existing_rows,
                object,
                "every row gets the same default, so the values aren't unique if the table has "
                "more than one row"
            );
        }
    } else if (kind == "CONSTR_CHECK") {
        judge_new_check(s, object, added, constraint, rewrites);
        s.grows_with("table " + table);
    } else if (kind == "CONSTR_FOREIGN") {
        // Any DEFAULT, even NULL, makes PostgreSQL validate the key.
        if (!added.generated && !added.default_value) {
            return;
        }
        s.find(
            Hazard::full_scan_under_lock,
            object,
            "the column has a default, so every row is looked up in the referenced table"
        );
        if (added.filled()) {
            s.find(
                Hazard::fails_on_existing_rows,
                object,
                "the default must exist as a key in the referenced table"
            );
        }
        s.grows_with("table " + table);
    }
}

void judge_new_on_rows(Statement& s, const std::string& table, const NewColumn& added) {
    const std::string object = column_object(table, added.column.name);
    const std::string rewrite = rewrite_reason(added, s.catalog);
    if (!rewrite.empty()) {
        s.find(Hazard::table_rewrite, object, "every row is written again: " + rewrite);
        s.grows_with("table " + table);
    }
    if (added.column.is_virtual && added.column.not_null) {
        judge_set_not_null(s, table, added.column.name);
    }
    if ((added.column.not_null || added.domain.not_null) && !added.filled()) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "NOT NULL without a default fails as soon as there is one row",
            "ADD COLUMN without NOT NULL or with a constant DEFAULT",
            Severity::block
        );
        s.find(
            Hazard::breaks_clients,
            object,
            "an INSERT that doesn't name the new column fails",
            "give it a DEFAULT, or leave it nullable until every client fills it"
        );
    }
    for (const Node constraint : added.constraints) {
        judge_new_constraint(s, table, added, constraint, !rewrite.empty());
    }
}

void drop_default(Statement& s, const std::string& table, const std::string& name) {
    Column* const column = s.known_column(table, name);
    if (column != nullptr && !column->has_default) {
        return;
    }
    const bool required = column != nullptr && column->not_null;
    const bool seen = s.catalog.existing_column(table, name);
    if (column != nullptr) {
        column->has_default = false;
    }
    if (!s.catalog.existing(table) || (!seen && !required)) {
        return;
    }
    s.find(
        Hazard::breaks_clients,
        column_object(table, name),
        required ? "an INSERT that doesn't name the column fails from now on"
                 : "an INSERT that doesn't name the column writes NULL from now on",
        "drop the default when every client names the column",
        required ? Severity::block : Severity::warn
    );
}

void drop_column(Statement& s, const std::string& table, const std::string& name) {
    const bool seen = s.catalog.existing_column(table, name);
    for (const std::string& other : s.catalog.tables_linked_by(table, name)) {
        s.lock(other, Lock::access_exclusive, true);
    }
    for (const std::string& candidate : s.catalog.indexes.maybe_linked(table)) {
        const Index& index = s.catalog.indexes.at(candidate);
        if (index.table == table &&
            (std::ranges::contains(index.columns, name) || index.also_reads.contains(name))) {
            s.catalog.indexes.erase(candidate);
        }
    }
    if (Relation* const relation = s.catalog.relation(table)) {
        relation->drop_column(name);
        s.gone_columns.emplace_back(table, name);
    }
    const std::string object = column_object(table, name);
    if (seen) {
        s.find(Hazard::data_loss, object, "the column's data is lost");
        s.find(Hazard::breaks_clients, object, "SQL that names the column fails from now on");
    } else if (s.undo && s.catalog.existing(table)) {
        s.find(
            Hazard::data_loss,
            object,
            "data written to it since the upgrade is lost",
            {},
            Severity::warn
        );
    }
}

/// Of ADD GENERATED: a Constraint; of SET GENERATED: a list of options.
bool generated_always(Node definition) {
    bool always = definition["generated_when"].text() == "a";
    for (const Node each : definition["items"].items()) {
        always = always || (each["defname"].text() == "generated" &&
                            each["arg"]["ival"].number() == static_cast<int>('a'));
    }
    return always;
}

}  // namespace

void judge_set_not_null(Statement& s, const std::string& table, const std::string& name) {
    Column* const column = s.known_column(table, name);
    const bool proven =
        (column != nullptr && column->not_null) || is_checked_not_null(s.catalog, table, name);
    if (column != nullptr) {
        column->not_null = true;
    }
    if (proven || !s.catalog.existing(table)) {
        return;
    }
    const std::string object = column_object(table, name);
    s.find(
        Hazard::full_scan_under_lock,
        object,
        "every row is read for NULLs while nobody can read or write the table",
        fmt::format(
            "ADD CONSTRAINT … CHECK ({} IS NOT NULL) NOT VALID, and VALIDATE it in a later "
            "revision; SET NOT NULL then needs no table scan",
            name
        )
    );
    s.find(
        Hazard::fails_on_existing_rows,
        object,
        "the statement fails if the column already holds a NULL"
    );
    s.grows_with("table " + table);
}

void judge_add_column(Statement& s, const std::string& table, Node command) {
    NewColumn added = read_new(s.catalog, command["def"]);
    if (command["missing_ok"].flag() && s.catalog.column(table, added.column.name) != nullptr) {
        return;
    }
    if (s.catalog.existing(table)) {
        judge_new_on_rows(s, table, added);
    }
    Relation& relation = s.catalog.assume_relation(table);
    added.column.fresh = true;
    added.column.blank = !added.filled();
    std::erase_if(relation.columns, [&](const Column& old) {
        return old.name == added.column.name;
    });
    relation.columns.push_back(added.column);
    for (const Node each : added.constraints) {
        add_inline_constraint(s, table, each, added.column.name);
    }
}

void judge_column_change(Statement& s, const std::string& table, Node command) {
    const std::string kind = command["subtype"].text();
    const std::string name = command["name"].text();
    Column* const column = s.known_column(table, name);
    const std::string object = column_object(table, name);
    const bool seen = s.catalog.existing_column(table, name);
    if (column != nullptr && (kind == "AT_ColumnDefault" || kind == "AT_DropExpression")) {
        column->uses = uses_in(command["def"]);
        column->is_generated = false;
    }
    if (kind == "AT_SetNotNull") {
        judge_set_not_null(s, table, name);
    } else if (kind == "AT_DropColumn") {
        drop_column(s, table, name);
    } else if (kind == "AT_ColumnDefault" && !command["def"]) {
        drop_default(s, table, name);
    } else if (kind == "AT_ColumnDefault") {
        if (column != nullptr) {
            column->has_default = true;
        }
    } else if (kind == "AT_DropNotNull") {
        if (seen && (column == nullptr || column->not_null)) {
            s.find(Hazard::relaxes_integrity, object, "the column accepts NULL from now on");
        }
        if (column != nullptr) {
            column->not_null = false;
            std::erase_if(s.catalog.relation(table)->constraints, [&](const Constraint& check) {
                return check.is_not_null && std::ranges::contains(check.columns, name);
            });
        }
    } else if (kind == "AT_AddIdentity" || kind == "AT_SetIdentity") {
        if (seen && generated_always(command["def"])) {
            s.find(
                Hazard::breaks_clients,
                object,
                "an INSERT that gives the column a value fails from now on",
                "GENERATED BY DEFAULT AS IDENTITY"
            );
        }
        if (column != nullptr) {
            column->has_default = true;
        }
    } else if (seen && (kind == "AT_DropIdentity" || kind == "AT_DropExpression")) {
        s.find(Hazard::breaks_clients, object, "an INSERT has to give the value from now on");
    }
}

}  // namespace tapline::lint
