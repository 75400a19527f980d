#include "central/schema/autogenerate/model/links.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

std::string linked_index_name(const ObjectId& index) {
    return identifier(index.schema()) + "." +
           identifier(index.part().empty() ? index.name() : index.part());
}

std::string default_link_sql(
    const Schema& schema, const ObjectId& column, const std::string& action
) {
    const bool is_inherited = std::ranges::any_of(schema.objects, [&](const auto& each) {
        return each.second.follows == column;
    });
    return fmt::format(
        "ALTER TABLE {}{} ALTER COLUMN {} {};",
        is_inherited ? "ONLY " : "",
        column.sql(),
        identifier(column.part()),
        action
    );
}

std::string table_link_sql(const Schema& schema, const ObjectId& table, bool attach) {
    const std::string child = table.sql();
    const std::string bound = schema.value(table, "partition bound");
    std::vector<std::string> statements;
    for (const ObjectId& each : schema.parents_of(table)) {
        const std::string parent = each.sql();
        if (bound.empty()) {
            statements.push_back(
                fmt::format("ALTER TABLE {} {}INHERIT {};", child, attach ? "" : "NO ", parent)
            );
        } else if (attach) {
            statements.push_back(
                fmt::format("ALTER TABLE {} ATTACH PARTITION {} {};", parent, child, bound)
            );
        } else {
            statements.push_back(fmt::format("ALTER TABLE {} DETACH PARTITION {};", parent, child));
        }
    }
    return joined(statements, "\n");
}

}  // namespace

std::string link_sql(const Schema& schema, const Node& link) {
    const ObjectId& object = link.object;
    const std::string name = object.sql();
    if (link.kind == Kind::default_link) {
        return default_link_sql(schema, object, "SET DEFAULT " + schema.value(object, "default"));
    }
    if (link.kind == Kind::sequence_link) {
        return fmt::format(
            "ALTER SEQUENCE {} OWNED BY {};", name, schema.value(object, "owned by")
        );
    }
    if (link.kind == Kind::index_link) {
        return fmt::format(
            "ALTER INDEX {} ATTACH PARTITION {};",
            linked_index_name(schema.at(object).follows),
            linked_index_name(object)
        );
    }
    if (link.kind == Kind::replica_link) {
        const std::string index =
            schema.value(object, "replica identity").substr(std::string_view("index ").size());
        return fmt::format(
            "ALTER TABLE {} REPLICA IDENTITY USING INDEX {};", name, identifier(index)
        );
    }
    return table_link_sql(schema, object, true);
}

std::string unlink_sql(const Schema& schema, const Node& link) {
    const std::string name = link.object.sql();
    if (link.kind == Kind::default_link) {
        return default_link_sql(schema, link.object, "DROP DEFAULT");
    }
    if (link.kind == Kind::sequence_link) {
        return fmt::format("ALTER SEQUENCE {} OWNED BY NONE;", name);
    }
    if (link.kind == Kind::replica_link) {
        return fmt::format("ALTER TABLE {} REPLICA IDENTITY DEFAULT;", name);
    }
    return link.kind == Kind::table_link ? table_link_sql(schema, link.object, false) : "";
}

}  // namespace tapline::draft
