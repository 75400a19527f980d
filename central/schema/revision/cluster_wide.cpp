#include "central/schema/revision/cluster_wide.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "common/error.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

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

bool names_shared_object(sql::Node node) {
    return std::ranges::any_of(
        std::array{"objtype", "objectType", "renameType"},
        [node](const char* field) { return has_item(shared_objects, node[field].text()); }
    );
}

/// SQL that doesn't parse passes, and PostgreSQL says what is wrong with it.
bool is_cluster_wide(const std::string& text) {
    const sql::Tree tree = sql::Tree::parse(text);
    return std::ranges::any_of(tree.statements(), [](sql::Node statement) {
        return has_item(always, statement.type()) || names_shared_object(statement);
    });
}

}  // namespace

void refuse_cluster_wide(pg::Session& session, const Revision& revision, Direction direction) {
    const Section& section = revision.section(direction);
    for (const Statement& statement : section.statements) {
        if (!is_cluster_wide(statement.text)) {
            continue;
        }
        if (!session.run(in_scratch_sql)[0].boolean(0)) {
            return;
        }
        const Error cause(
            ErrorKind::refused,
            "cluster_wide",
            "changes roles, databases or the server, which would also affect the "
            "live database, although this run is only a trial",
            "take that statement out of the revision: roles and their rights on databases are set "
            "up by hand, or with `tapline-central grants`"
        );
        throw StatementError(revision.file, statement.line, cause, "{} line {} {}");
    }
}

}  // namespace tapline::revision
