#include "central/schema/revision/cluster_wide.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/revision/parse_tree.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

using nlohmann::json;

constexpr std::array<std::string_view, 16> always{
    "CreateRoleStmt",
    "AlterRoleStmt",
    "AlterRoleSetStmt",
    "DropRoleStmt",
    "GrantRoleStmt",
    "CreatedbStmt",
    "DropdbStmt",
    "AlterDatabaseStmt",
    "AlterDatabaseSetStmt",
    "AlterSystemStmt",
    "CreateTableSpaceStmt",
    "DropTableSpaceStmt",
    "AlterTableSpaceOptionsStmt",
    "DropOwnedStmt",
    "ReassignOwnedStmt",
    "AlterDatabaseRefreshCollStmt"};
constexpr std::array<std::string_view, 4> shared_objects{
    "OBJECT_DATABASE", "OBJECT_TABLESPACE", "OBJECT_ROLE", "OBJECT_PARAMETER_ACL"};

// By the names that scratch.hpp of central/schema/catalog gives.
constexpr std::string_view in_scratch_sql =
    "SELECT current_database() ~ '^tapline_(scratch|restored)_[0-9]+_[0-9a-f]{12}$'";

bool names_shared_object(const json& node) {
    return std::any_of(shared_objects.begin(), shared_objects.end(), [&](std::string_view type) {
        return node.value("objtype", "") == type || node.value("objectType", "") == type ||
               node.value("renameType", "") == type;
    });
}

}  // namespace

std::string cluster_wide_statement(const std::string& sql) {
    const std::string parsed = parse_tree_json(sql);
    if (parsed.empty()) {
        return {};  // PostgreSQL says what is wrong with it
    }
    const json tree = parse_json(parsed);
    for (const json& one : tree.at("stmts")) {
        for (const auto& [kind, node] : one.at("stmt").items()) {
            if (has_item(always, kind) || names_shared_object(node)) {
                return kind;
            }
        }
    }
    return {};
}

void refuse_cluster_wide(pg::Session& session, const Revision& revision, Direction direction) {
    const Section& section = revision.section(direction);
    for (const Statement& statement : section.statements) {
        if (cluster_wide_statement(statement.text).empty()) {
            continue;
        }
        if (!session.run(in_scratch_sql)[0].boolean(0)) {
            return;
        }
        throw Error(
            ErrorKind::refused,
            "cluster_wide",
            fmt::format(
                "{} line {} changes roles, databases or the server, which would also affect the "
                "live database, although this run is only a trial",
                revision.file,
                statement.line
            ),
            "take that statement out of the revision: roles and their rights on databases are set "
            "up by hand, or with `tapline-central grants`"
        );
    }
}

}  // namespace tapline::revision
