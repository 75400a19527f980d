#include "central/ops/backup/dump_script.hpp"

#include <algorithm>
#include <map>

#include "central/db/sql/parse_tree.hpp"
#include "common/pour.hpp"
#include "common/revision/split.hpp"
#include "common/strings.hpp"

namespace tapline::backup {

namespace {

/// Leaves out psql's own commands, such as \restrict, which end with their line.
std::vector<revision::Token> sql_tokens(std::string_view script) {
    std::vector<revision::Token> tokens;
    int command_line = 0;
    for (const revision::Token& token : revision::tokenize(script, revision::Dialect::postgres)) {
        if (token.text.starts_with('\\')) {
            command_line = token.line;
        } else if (token.line != command_line) {
            tokens.push_back(token);
        }
    }
    return tokens;
}

/// Reads the options of CREATE DATABASE or CREATE COLLATION.
void read_locale_options(sql::Node list, DumpStatement& statement) {
    std::map<std::string, std::string> options;
    for (const sql::Node option : list.items()) {
        // CREATE COLLATION parses a bare word as the name of a type.
        options[option["defname"].text()] =
            option["arg"]["sval"].text() + joined(option["arg"]["names"].strings());
    }
    const std::string provider = options["provider"] + options["locale_provider"];
    statement.uses_icu = provider == "icu";
    statement.locales = {options["lc_collate"], options["lc_ctype"]};
    if (provider.empty() || provider == "libc") {
        statement.locales.insert(options["locale"]);
    }
    statement.locales.erase("");
}

void read_references(sql::Node root, DumpStatement& statement) {
    sql::walk(root, [&statement](std::string_view key, sql::Node node) {
        if (const std::string role = node["rolename"].text(); !role.empty()) {
            statement.roles.insert(role);
            if (key == "newowner") {
                statement.owner = role;
            }
        }
        for (const char* field : {"collname", "collation"}) {
            const std::vector<std::string> name = node[field].strings();
            if (name.size() == 1 || (name.size() == 2 && name.front() == "pg_catalog")) {
                statement.collations.insert(name.back());
            }
        }
        return true;
    });
}

DumpStatement parse_dump_statement(std::string text) {
    DumpStatement statement{std::move(text)};
    // A dump has its database's encoding.
    if (!is_valid_utf8(statement.sql)) {
        return statement;
    }
    const sql::Tree tree = sql::Tree::parse(statement.sql);
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    read_references(node, statement);
    statement.is_subscription = node.is("CreateSubscriptionStmt");
    if (node.is("CreateExtensionStmt")) {
        statement.extension = node["extname"].text();
    } else if (node.is("CommentStmt") && node["objtype"].text() == "OBJECT_EXTENSION") {
        statement.extension = node["object"]["sval"].text();
    } else if (node.is("CreatedbStmt")) {
        read_locale_options(node["options"], statement);
    } else if (node.is("DefineStmt") && node["kind"].text() == "OBJECT_COLLATION") {
        read_locale_options(node["definition"], statement);
    } else if (node.is("VariableSetStmt") && node["name"].text() == "default_tablespace") {
        for (const sql::Node value : node["args"].items()) {
            statement.tablespace = value["sval"]["sval"].text();
        }
    } else if (node.is("AlterDefaultPrivilegesStmt")) {
        sql::walk(node["options"], [&statement](std::string_view key, sql::Node role) {
            if (key == "RoleSpec") {
                statement.owner = role["rolename"].text();
            }
            return true;
        });
    }
    return statement;
}

}  // namespace

std::vector<DumpStatement> parse_dump_script(std::string_view script) {
    const std::vector<revision::Token> tokens = sql_tokens(script);
    std::vector<DumpStatement> statements;
    for (const auto& range : revision::split(tokens, revision::Dialect::postgres)) {
        const std::size_t begin = tokens[range.first].offset;
        const std::size_t end = tokens[range.last].offset + tokens[range.last].text.size();
        statements.push_back(parse_dump_statement(std::string(script.substr(begin, end - begin))));
    }
    return statements;
}

bool can_leave_out(const std::vector<DumpStatement>& script, const std::string& extension) {
    // The names of all their views and functions begin with the extension's.
    const auto is_member = [&extension](const revision::Token& token) {
        return token.kind == revision::TokenKind::word && token.text.starts_with(extension);
    };
    return std::ranges::contains(monitoring_extensions, extension) &&
           std::ranges::none_of(script, [&](const DumpStatement& statement) {
               return statement.extension != extension &&
                      std::ranges::any_of(sql_tokens(statement.sql), is_member);
           });
}

std::string list_without(std::string_view list, const std::vector<std::string>& extensions) {
    std::vector<std::string> lines = split_at(list, '\n');
    // "2; 3079 16385 EXTENSION - name " and "3350; 0 0 COMMENT - EXTENSION name "
    std::erase_if(lines, [&extensions](const std::string& line) {
        const std::vector<std::string> words = split_at(trimmed(line), ' ');
        const bool is_extension = words.size() == 6 && words[3] == "EXTENSION";
        const bool is_comment =
            words.size() == 7 && words[3] == "COMMENT" && words[5] == "EXTENSION";
        return (is_extension || is_comment) && std::ranges::contains(extensions, words.back());
    });
    return joined(lines, "\n");
}

}  // namespace tapline::backup
