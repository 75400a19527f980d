// Which room writes an object that is new, and what every object has: comment, privileges, owner.
#include <fmt/format.h>

#include "central/schema/autogenerate/builder.hpp"
#include "central/schema/autogenerate/grants.hpp"
#include "central/schema/catalog/privileges.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

void add_schema(Builder& builder, const std::string& object) {
    const std::string sql = "CREATE SCHEMA " + read_word(object).sql() + ";";
    builder.put(creation(builder, object, Rank::schema, sql));
}

/// Without its version, which another server needn't have.
void add_extension(Builder& builder, const std::string& object) {
    Item item{.object = object, .rank = Rank::extension};
    item.up = fmt::format(
        "CREATE EXTENSION {} WITH SCHEMA {};",
        read_word(object).sql(),
        identifier(value_of(builder.wanted(object).attributes, "schema"))
    );
    item.down = drop_sql(object);
    builder.put(std::move(item));
}

}  // namespace

std::string spoken(const Word& word) {
    if (word.part_kind == "column") {
        return "COLUMN " + word.sql() + "." + identifier(word.part);
    }
    if (!word.part_kind.empty()) {
        return fmt::format(
            "{} {} ON {}", upper_case(word.part_kind), identifier(word.part), word.sql()
        );
    }
    const bool routine =
        word.kind == "function" || word.kind == "procedure" || word.kind == "aggregate";
    if (word.kind == "operator") {
        return "OPERATOR " + word.rest;
    }
    return upper_case(word.kind) + " " + word.sql() + (routine ? "(" + word.arguments + ")" : "");
}

std::string bare_definition(const catalog::Attributes& attributes) {
    const std::string definition = value_of(attributes, "definition");
    return definition.substr(0, definition.find_last_not_of(";\n") + 1);
}

std::string alter_column(const Word& column) {
    return fmt::format("ALTER TABLE {} ALTER COLUMN {} ", column.sql(), identifier(column.part));
}

Grants grants_on(const Word& word, const std::string& before, const std::string& after) {
    if (word.part_kind == "column") {
        return grants_between("column", "TABLE " + word.sql(), word.part, before, after);
    }
    const bool relation = word.kind.ends_with("view") || word.kind == "foreign table";
    return grants_between(
        word.kind, relation ? "TABLE " + word.sql() : spoken(word), "", before, after
    );
}

std::string properties(Builder& builder, const std::string& object) {
    const Word word = read_word(object);
    const catalog::Attributes& is = builder.wanted(object).attributes;
    std::vector<std::string> lines;
    if (is.contains("comment")) {
        lines.push_back(
            fmt::format("COMMENT ON {} IS {};", spoken(word), literal(value_of(is, "comment")))
        );
    }
    const std::string owner = value_of(is, "owner");
    if (!owner.empty() && owner != catalog::owner_word) {
        builder.propose(
            object,
            fmt::format("ALTER {} OWNER TO {};", spoken(word), identifier(owner)),
            "",
            fmt::format(
                "its owner {} may not exist on other servers: decide who should own it", owner
            )
        );
    }
    if (is.contains("privileges")) {
        const Grants grants = grants_on(word, "", value_of(is, "privileges"));
        lines.insert(lines.end(), grants.give.begin(), grants.give.end());
        if (!grants.proposed.empty()) {
            builder.propose(
                object,
                joined(grants.proposed, "\n"),
                "",
                "default privileges are revoked: decide whether that is intended"
            );
        }
    }
    return joined(lines, "\n");
}

std::string with_properties(Builder& builder, const std::string& sql, const std::string& object) {
    const std::string said = properties(builder, object);
    return said.empty() ? sql : sql + "\n" + said;
}

Item creation(Builder& builder, const std::string& object, Rank rank, const std::string& sql) {
    Item item{.object = object, .rank = rank};
    item.up = with_properties(builder, sql, object);
    item.down = drop_sql(object);
    return item;
}

void put_named(Builder& builder, const std::string& object, Rank rank, const std::string& sql) {
    const Word word = read_word(object);
    builder.put(creation(builder, object, rank, sql)).provides.insert({word.schema, word.name});
}

void Builder::added(const std::string& object) {
    const Word word = read_word(object);
    if (word.part_kind == "column") {
        add_column(*this, object);
    } else if (word.part_kind == "constraint") {
        add_constraint(*this, object);
    } else if (!word.part_kind.empty()) {
        add_part(*this, object);
    } else if (word.kind == "table" || word.kind == "foreign table") {
        add_table(*this, object);
    } else if (word.kind == "index") {
        add_index(*this, object);
    } else if (word.kind == "sequence") {
        add_sequence(*this, object);
    } else if (word.kind == "view" || word.kind == "materialized view") {
        add_view(*this, object);
    } else if (word.kind == "schema") {
        add_schema(*this, object);
    } else if (word.kind == "extension") {
        add_extension(*this, object);
    } else if (word.kind == "type") {
        add_type(*this, object);
    } else if (word.kind == "domain") {
        add_domain(*this, object);
    } else if (word.kind == "collation") {
        add_collation(*this, object);
    } else if (word.kind == "function" || word.kind == "procedure") {
        add_routine(*this, object);
    } else if (word.kind == "statistics") {
        add_statistics(*this, object);
    } else if (word.kind == "publication") {
        add_publication(*this, object);
    } else if (word.kind == "event trigger") {
        add_event_trigger(*this, object);
    } else {
        propose(object, "", "", "drafts can't create this kind of object: write the SQL by hand");
    }
}

}  // namespace tapline::draft
