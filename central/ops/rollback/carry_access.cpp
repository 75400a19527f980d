#include "central/ops/rollback/carry_access.hpp"

#include <algorithm>
#include <string>

#include "central/db/pg/row_copy.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ops/rollback/carry.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

// A role that was dropped has no privileges to carry.
constexpr std::string_view listed_maintainers_sql = R"sql(
SELECT role FROM tapline.maintainer JOIN pg_roles ON rolname = role WHERE removed_at IS NULL ORDER BY role
)sql";
constexpr std::string_view maintainer_rights_sql =
    "SELECT tapline.set_maintainer_rights($1, $2::boolean)";

std::vector<std::string> listed_maintainers(pg::Session& session) {
    return pg::first_column(session.run(listed_maintainers_sql));
}

}  // namespace

void carry_access(pg::Session& live, pg::Session& copy) {
    if (!has_tapline(copy)) {
        return;
    }
    const pg::Transaction reading(live);
    pg::Transaction writing(copy);
    const auto before = listed_maintainers(copy);
    // The triggers would ask the backup's list whether this role may change it.
    copy.run("ALTER TABLE tapline.maintainer DISABLE TRIGGER USER; DELETE FROM tapline.maintainer");
    const pg::SharedTable table = pg::shared_table(live, copy, "tapline.maintainer");
    pg::copy_rows(live, copy, table, "FROM tapline.maintainer AS t", pg::Params());
    copy.run("ALTER TABLE tapline.maintainer ENABLE TRIGGER USER");
    const auto now = listed_maintainers(copy);
    for (const std::string& role : now) {
        if (!std::ranges::contains(before, role)) {
            copy.query(maintainer_rights_sql, role, "true");
        }
    }
    for (const std::string& role : before) {
        if (!std::ranges::contains(now, role)) {
            copy.query(maintainer_rights_sql, role, "false");
        }
    }
    writing.commit();
}

void require_access_carried(pg::Session& live, pg::Session& copy) {
    if (has_tapline(copy) && listed_maintainers(live) != listed_maintainers(copy)) {
        throw Error(
            ErrorKind::refused,
            "access_changed",
            "the maintainers were changed during this rollback",
            "nothing was rolled back; repeat the command"
        );
    }
}

std::vector<std::string> find_revoked_roles(pg::Session& live, pg::Session& copy) {
    if (!has_tapline(copy)) {
        return {};
    }
    constexpr std::string_view granted_sql =
        "SELECT format('%I as %s', role, kind) FROM tapline.granted_role ORDER BY role";
    const auto now = pg::first_column(live.run(granted_sql));
    auto roles = pg::first_column(copy.run(granted_sql));
    std::erase_if(roles, [&now](const std::string& role) {
        return std::ranges::contains(now, role);
    });
    return roles;
}

}  // namespace tapline::change
