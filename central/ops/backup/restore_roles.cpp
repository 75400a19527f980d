#include "central/ops/backup/restore_roles.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/backup/properties.hpp"
#include "common/one_line.hpp"

namespace tapline::backup {

namespace {

/// One clause each, because the session's role may be allowed to give only some of them.
std::vector<std::string> role_clauses(const BundledRole& role) {
    const std::pair<bool, std::string> attributes[] = {
        {role.login, "LOGIN"},
        {role.create_db, "CREATEDB"},
        {role.create_role, "CREATEROLE"},
        {!role.inherit, "NOINHERIT"},
        {role.replication, "REPLICATION"},
        {role.bypass_rls, "BYPASSRLS"},
        {role.superuser, "SUPERUSER"},
        {role.connection_limit >= 0, fmt::format("CONNECTION LIMIT {}", role.connection_limit)},
        {!role.valid_until.empty(), "VALID UNTIL " + pg::quote_literal(role.valid_until)}};
    std::vector<std::string> clauses;
    for (const auto& [is_set, clause] : attributes) {
        if (is_set) {
            clauses.push_back(clause);
        }
    }
    for (const std::string& setting : role.settings) {
        const std::string name = setting.substr(0, setting.find('='));
        const std::string value = setting.substr(std::min(name.size() + 1, setting.size()));
        // Lists of names are stored as SQL, and an empty one as "".
        const bool is_list = name == "search_path" || name == "temp_tablespaces" ||
                             name.ends_with("_preload_libraries");
        const std::string list = value == "\"\"" ? "''" : value;
        clauses.push_back(
            fmt::format("SET {} = {}", sql::quote(name), is_list ? list : pg::quote_literal(value))
        );
    }
    return clauses;
}

bool run_or_report(pg::Session& session, const std::string& statement, CreatedRoles& result) {
    const auto refusal = try_statement(session, statement);
    if (refusal) {
        result.refused.push_back(
            printable_message(fmt::format("{} ({})", statement, refusal->what()))
        );
    }
    return !refusal;
}

void create_bundled_role(pg::Session& session, const BundledRole& role, CreatedRoles& result) {
    if (!run_or_report(session, "CREATE ROLE " + sql::quote(role.name), result)) {
        return;
    }
    result.names.push_back(role.name);
    const std::string alter = fmt::format("ALTER ROLE {} ", sql::quote(role.name));
    for (const std::string& clause : role_clauses(role)) {
        run_or_report(session, alter + clause, result);
    }
    if (!role.password_hash.empty() &&
        try_statement(session, alter + "PASSWORD " + pg::quote_literal(role.password_hash))) {
        result.refused.push_back(printable(alter) + "PASSWORD (the stored hash wasn't accepted)");
    }
}

}  // namespace

CreatedRoles create_roles(pg::Session& session, const std::vector<BundledRole>& roles) {
    pg::Transaction transaction(
        session, "SET LOCAL synchronous_commit = on; SET LOCAL standard_conforming_strings = on"
    );
    const auto existing = pg::first_column(session.run("SELECT rolname FROM pg_roles"));
    CreatedRoles result;
    for (const BundledRole& role : roles) {
        if (!std::ranges::contains(existing, role.name)) {
            create_bundled_role(session, role, result);
        }
    }
    const pg::Result me = session.run("SELECT current_user, current_setting('is_superuser')::bool");
    for (const BundledRole& role : roles) {
        for (const std::string& group : role.member_of) {
            if (!std::ranges::contains(result.names, role.name) &&
                !std::ranges::contains(result.names, group)) {
                continue;
            }
            // A role's creator administers it already, and can't grant that to itself.
            const bool is_admin =
                std::ranges::contains(role.admin_of, group) && role.name != me[0].text(0);
            const std::string grant =
                fmt::format("GRANT {} TO {}", sql::quote(group), sql::quote(role.name));
            run_or_report(session, is_admin ? grant + " WITH ADMIN OPTION" : grant, result);
        }
    }
    // The administrator of a managed server can give objects only to roles that it is a member of.
    if (!me[0].boolean(1) && std::ranges::count(roles, me[0].text(0), &BundledRole::name) == 0) {
        for (const std::string& name : result.names) {
            run_or_report(
                session, fmt::format("GRANT {} TO CURRENT_USER", sql::quote(name)), result
            );
        }
    }
    transaction.commit();
    return result;
}

}  // namespace tapline::backup
