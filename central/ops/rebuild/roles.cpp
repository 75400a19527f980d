#include "central/ops/rebuild/roles.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/password.hpp"
#include "common/log.hpp"

namespace tapline::rebuild {

namespace {

constexpr std::string_view has_or_creates_role_sql =
    "SELECT FROM pg_roles WHERE rolname = $1 OR (rolname = current_user AND (rolsuper OR "
    "rolcreaterole))";

}  // namespace

void check_logins(pg::Session& session, const Logins& logins, setup::Problems& problems) {
    for (const auto& [role, password] : logins) {
        if (!role.empty() && session.query(has_or_creates_role_sql, role).empty()) {
            setup::add_problem(
                problems,
                "restore_needs",
                fmt::format(
                    "central logs in as {}, which this role may not create", printable(role)
                ),
                "connect as a superuser, or create it with LOGIN and its old password"
            );
        }
    }
}

RestoredRoles restore_roles(
    pg::Session& session, const backup::Bundle& bundle, const Logins& logins
) {
    std::vector<backup::BundledRole> roles = bundle.roles;
    // It would make central wait for a copy, which refuses every server but the lost one.
    std::erase_if(roles, [](const auto& role) {
        return role.name == backup::continuous_copy_role;
    });
    for (backup::BundledRole& role : roles) {
        if (role.password_hash.empty() && logins.contains(role.name) &&
            !logins.at(role.name).empty()) {
            // The server may log the statement.
            role.password_hash = pg::hash_password(session, role.name, logins.at(role.name));
        }
    }
    const backup::CreatedRoles created = backup::create_roles(session, roles);
    RestoredRoles restored{created.names};
    for (const std::string& line : created.refused) {
        restored.notes.push_back("this server refused " + line);
    }
    for (const backup::BundledRole& role : roles) {
        if (!bundle.has_passwords && role.login && role.password_hash.empty() &&
            std::ranges::contains(created.names, role.name)) {
            restored.notes.push_back(fmt::format(
                "the role {0} has no password yet; set it in psql with \\password {0}",
                printable(role.name)
            ));
        }
    }
    return restored;
}

}  // namespace tapline::rebuild
