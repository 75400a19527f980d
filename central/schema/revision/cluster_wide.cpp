#include "central/schema/revision/cluster_wide.hpp"

#include <algorithm>
#include <array>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "common/error.hpp"
#include "common/revision/tokens.hpp"

namespace tapline::revision {

namespace {

constexpr std::array<std::string_view, 14> always{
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
    "AlterDatabaseRefreshCollStmt"};
constexpr std::array<std::string_view, 4> shared_objects{
    "OBJECT_DATABASE", "OBJECT_TABLESPACE", "OBJECT_ROLE", "OBJECT_PARAMETER_ACL"};
/// DROP OWNED and REASSIGN OWNED also affect databases and tablespaces, if the role has any.
constexpr std::array<std::string_view, 5> unknown_reach{
    "DoStmt", "CallStmt", "SelectStmt", "DropOwnedStmt", "ReassignOwnedStmt"};
constexpr std::array<std::string_view, 3> privilege_statements{
    "GrantStmt", "AlterDefaultPrivilegesStmt", "DropOwnedStmt"};

bool names_shared_object(sql::Node node) {
    return std::ranges::any_of(
        std::array{"objtype", "objectType", "renameType"},
        [node](const char* field) {
            return std::ranges::contains(shared_objects, node[field].text());
        }
    );
}

bool is_cluster_wide(sql::Node statement) {
    return std::ranges::contains(always, statement.type()) || names_shared_object(statement);
}

/// Returns the role of a SET ROLE or SET SESSION AUTHORIZATION, or "".
std::string role_set_by(sql::Node statement) {
    const std::string name = statement["name"].text();
    const std::vector<sql::Node> values = statement["args"].items();
    const bool sets_role = statement.is("VariableSetStmt") && values.size() == 1 &&
                           (name == "role" || name == "session_authorization");
    return sets_role ? values.front()["sval"]["sval"].text() : "";
}

std::string do_block_body(sql::Node statement) {
    for (const sql::Node option : statement["args"].items()) {
        if (option["defname"].text() == "as") {
            return option["arg"]["sval"].text();
        }
    }
    return {};
}

/// Returns the text in `field` of each PL/pgSQL statement of this type, as the block has it.
std::vector<std::string> texts_in_block(
    const std::string& body, std::string_view type, const char* field
) {
    std::vector<std::string> texts;
    const sql::Tree tree = sql::Tree::parse_plpgsql(body);
    sql::walk(tree.statement(), [&](std::string_view key, sql::Node node) {
        if (key == type) {
            texts.push_back(node[field]["query"].text());
        }
        return true;
    });
    return texts;
}

std::vector<std::string> statements_in_block(const std::string& body) {
    return texts_in_block(body, "PLpgSQL_stmt_execsql", "sqlstmt");
}

/// Judges the expression of an EXECUTE by its first string, which may be a format or a beginning.
bool builds_cluster_wide(const std::string& expression) {
    std::string pattern;
    const sql::Tree tree = sql::Tree::parse("SELECT " + expression);
    sql::walk(tree.statement(), [&](std::string_view key, sql::Node node) {
        if (key == "A_Const" && pattern.empty()) {
            pattern = node["sval"]["sval"].text();
        }
        return true;
    });
    boost::replace_all(pattern, "%I", "x");
    boost::replace_all(pattern, "%s", "x");
    boost::replace_all(pattern, "%L", "'x'");
    return reach_of(pattern) == Reach::server || reach_of(pattern + " x") == Reach::server;
}

void record_roles(RoleHistory& history, sql::Node statement) {
    const auto rename = [&](const std::string& from, const std::string& to) {
        for (auto& [name, final_name] : history.final_names) {
            final_name = final_name == from ? to : final_name;
        }
        history.final_names[from] = to;
    };
    if (statement.is("CreateRoleStmt")) {
        history.final_names[statement["role"].text()] = statement["role"].text();
    } else if (statement["renameType"].text() == "OBJECT_ROLE") {
        rename(statement["subname"].text(), statement["newname"].text());
    } else if (statement.is("DropRoleStmt")) {
        for (const sql::Node role : statement["roles"].items()) {
            rename(role["rolename"].text(), "");
        }
    }
    history.sets_role = history.sets_role || !role_set_by(statement).empty();
}

/// Returns the quoted last name of a missing role, or `if_dropped`.
std::string stand_in_for(
    const std::string& role, const RoleHistory& missing, const std::string& if_dropped
) {
    const std::string& name = missing.final_names.at(role);
    if (name == role) {
        throw Error(
            ErrorKind::refused,
            "cluster_wide",
            fmt::format(
                "the role {} doesn't exist on this server, and a scratch database never creates "
                "roles",
                role
            ),
            fmt::format(
                "first run `tapline-central upgrade` on a database of this server; on a server "
                "that "
                "is only for checks, `CREATE ROLE {}` is enough",
                pg::quote_name(role)
            )
        );
    }
    return name.empty() ? if_dropped : pg::quote_name(name);
}

/// Returns a role of the list that isn't dropped, or "". Naming it twice changes nothing.
std::string surviving_role(sql::Node roles, const RoleHistory& missing) {
    for (const sql::Node role : roles.items()) {
        const std::string name = role["rolename"].text();
        if (name.empty()) {
            return role["roletype"].text().substr(std::string_view("ROLESPEC_").size());
        }
        if (!missing.final_names.contains(name)) {
            return pg::quote_name(name);
        }
        if (!missing.final_names.at(name).empty()) {
            return stand_in_for(name, missing, "");
        }
    }
    return {};
}

std::string replace_missing_roles(
    const std::string& text, sql::Node statement, const RoleHistory& missing
) {
    // A dropped role has lost its objects and policies before, so any role can hold them until
    // then.
    std::string if_dropped = "CURRENT_USER";
    if (std::ranges::contains(privilege_statements, statement.type())) {
        const sql::Node grant = statement["action"] ? statement["action"] : statement;
        if_dropped = surviving_role(grant["roles"] ? grant["roles"] : grant["grantees"], missing);
    }
    std::map<std::size_t, std::string> replacements;
    sql::walk(statement, [&](std::string_view, sql::Node node) {
        if (const std::string role = node["rolename"].text(); missing.final_names.contains(role)) {
            const auto offset = static_cast<std::size_t>(node["location"].number());
            replacements[offset] = stand_in_for(role, missing, if_dropped);
        }
        return true;
    });
    if (if_dropped.empty()) {
        return {};
    }
    std::string result;
    for (const Token& token : tokenize(text, Dialect::postgres)) {
        const auto found = replacements.find(token.offset);
        result += found == replacements.end() ? token.text : std::string_view(found->second);
    }
    return result;
}

std::string local_statement(const std::string& text, const RoleHistory& missing) {
    const sql::Tree tree = sql::Tree::parse(text);
    const sql::Node statement = tree.statement();
    if (is_cluster_wide(statement)) {
        return {};
    }
    if (const std::string role = role_set_by(statement); missing.final_names.contains(role)) {
        return "SET role TO " + stand_in_for(role, missing, "DEFAULT");
    }
    if (statement.is("ReassignOwnedStmt") && surviving_role(statement["roles"], missing).empty()) {
        return {};
    }
    return replace_missing_roles(text, statement, missing);
}

}  // namespace

Reach reach_of(const std::string& sql) {
    const sql::Tree tree = sql::Tree::parse(sql);
    if (tree.problem() || std::ranges::contains(unknown_reach, tree.statement().type())) {
        return Reach::unknown;
    }
    return is_cluster_wide(tree.statement()) ? Reach::server : Reach::database;
}

RoleHistory read_role_history(const Lineage& lineage) {
    RoleHistory history;
    for (const Revision& revision : lineage.revisions()) {
        for (const Statement& statement : revision.upgrade.statements) {
            const sql::Tree tree = sql::Tree::parse(statement.text);
            record_roles(history, tree.statement());
            if (!tree.statement().is("DoStmt")) {
                continue;
            }
            for (const std::string& inner : statements_in_block(do_block_body(tree.statement()))) {
                record_roles(history, sql::Tree::parse(inner).statement());
            }
        }
    }
    return history;
}

std::string without_cluster_wide(const std::string& sql, const RoleHistory& missing) {
    const sql::Tree tree = sql::Tree::parse(sql);
    if (!tree.statement().is("DoStmt")) {
        return local_statement(sql, missing);
    }
    const std::string original = do_block_body(tree.statement());
    std::string body = original;
    for (const std::string& inner : statements_in_block(original)) {
        const std::string local = local_statement(inner, missing);
        if (local != inner) {
            boost::replace_all(body, inner + ";", (local.empty() ? "NULL" : local) + ";");
        }
    }
    for (const std::string& expression :
         texts_in_block(original, "PLpgSQL_stmt_dynexecute", "query")) {
        if (builds_cluster_wide(expression)) {
            boost::replace_all(body, expression + ";", "'';");
        }
    }
    return body == original ? sql : fmt::format("DO $tapline_block${}$tapline_block$", body);
}

}  // namespace tapline::revision
