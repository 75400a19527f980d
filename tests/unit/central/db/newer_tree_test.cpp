// trees_of_18.json has what libpg_query 18 (PostgreSQL 18.6) gives for each of its statements.
#include "central/db/sql/newer_tree.hpp"

#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "central/db/sql/parse_tree.hpp"
#include "common/json_text.hpp"
#include "common/system/files.hpp"

namespace tapline::sql {

namespace {

/// Lists the parts of a tree in which the two versions differ, as their readers see them.
std::vector<std::string> outline(const nlohmann::json& tree) {
    std::vector<std::string> parts;
    walk(Node(&tree), [&](std::string_view key, Node node) {
        const std::string type = node["contype"].text() + node["subtype"].text();
        if (type == "AT_AlterConstraint" || type.starts_with("CONSTR_ATTR_")) {
            return false;
        }
        std::string part = type + node["name"].text() + node["nulltesttype"].text();
        for (const char* field :
             {"is_virtual",
              "is_not_null",
              "not_enforced",
              "is_temporal",
              "skip_validation",
              "returningList"}) {
            part += node[field] ? std::string(" ") + field : "";
        }
        if (key == "ColumnRef") {
            part += "column " + node["fields"].strings().at(0);
        }
        if (!part.empty()) {
            parts.push_back(part);
        }
        return true;
    });
    return parts;
}

}  // namespace

TEST_CASE("A converted tree of libpg_query 18 reads like the tree of 17", "[sql]") {
    auto recorded = try_parse_json(try_read_file(TAPLINE_TREES_OF_18).value());
    REQUIRE(recorded.size() == 8);
    for (const auto& entry : recorded.items()) {
        INFO(entry.key());
        Tree parsed = Tree::parse(entry.key());
        REQUIRE_FALSE(parsed.problem());
        const auto expected = outline(std::move(parsed).release());
        convert_newer_tree(entry.value());
        CHECK(outline(entry.value()) == expected);
    }
}

}  // namespace tapline::sql
