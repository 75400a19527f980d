#include "central/db/access/current_schema.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/own_rights.hpp"
#include "central/db/access/role.hpp"
#include "central/db/pg/decode.hpp"
#include "common/log.hpp"

namespace tapline::access {

namespace {

constexpr const char* deploy_advice = "run `sudo tapline-central deploy`";

// A role that creates cursors is that of `serve`, and one that stores passwords is the page's.
constexpr std::string_view role_view_sql = R"sql(
SELECT count(*) FILTER (WHERE relname = 'receipt') > 0,
    count(*) FILTER (WHERE relname IN ('alembic_version', 'setting') AND may_read) = 2,
    count(*) FILTER (WHERE relname = 'revision_log' AND may_read) > 0,
    CASE WHEN bool_or(relname = 'receipt' AND pg_has_role(relowner, 'USAGE')) THEN ''
        WHEN bool_or(relname = 'cursor' AND has_table_privilege(oid, 'INSERT')) THEN $1
        WHEN bool_or(relname = 'page_account' AND has_any_column_privilege(oid, 'UPDATE')) THEN $2 ELSE '' END
FROM pg_class, LATERAL (SELECT has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')) AS r (may_read)
WHERE relnamespace = to_regnamespace('tapline')
    AND relname IN ('receipt', 'alembic_version', 'setting', 'revision_log', 'cursor', 'page_account')
)sql";

// Our revisions are numbered, so they sort by age. A revision that central can't run on unless it
// knows a later head names that head as `oldest_central`.
constexpr std::string_view version_sql = R"sql(
SELECT coalesce(max(version_num), 'base'), coalesce(bool_and(version_num ~ '^t[0-9]{4}_'), true),
    coalesce((SELECT value FROM tapline.setting WHERE key = 'oldest_central'), '')
FROM tapline.alembic_version
)sql";

constexpr std::string_view utc_mode_ended_sql =
    "SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings' AND revision_id = '*' LIMIT 1";

struct RoleView {
    bool is_installed = false;
    bool may_read_version = false;
    bool may_read_log = false;
    std::string kind;  ///< empty unless its rights come from `grants`
};

struct OwnVersion {
    std::string revision;
    bool is_ours = true;
    std::string oldest_central;

    [[nodiscard]] bool is_behind() const { return is_ours && revision < own_head; }
};

RoleView read_role_view(pg::Session& session) {
    return pg::decode_all<RoleView>(session.query(role_view_sql, gateway_kind, page_kind)).at(0);
}

OwnVersion read_own_version(pg::Session& session) {
    return pg::decode_all<OwnVersion>(session.run(version_sql)).at(0);
}

std::optional<Error> find_version_obstacle(const OwnVersion& version) {
    if (version.is_behind()) {
        return Error(
            ErrorKind::refused,
            "behind_head",
            fmt::format(
                "tapline's own schema is at {}, and this release needs {}",
                version.revision,
                own_head
            ),
            deploy_advice
        );
    }
    if (!version.is_ours || version.oldest_central > own_head) {
        return Error(
            ErrorKind::refused,
            "unknown_revision",
            fmt::format(
                "tapline's own schema is at {}, which this release can't work with",
                printable(version.revision)
            ),
            "install the tapline-central that applied that revision"
        );
    }
    return std::nullopt;
}

/// The page's role can't read the version, but it needs a right on the newest tables.
std::optional<Error> find_grants_obstacle(pg::Session& session, const std::string& kind) {
    const std::vector<OwnRight> rights = read_own_rights(session, kind, "");
    if (std::ranges::all_of(rights, &OwnRight::is_granted)) {
        return std::nullopt;
    }
    if (!std::ranges::all_of(rights, &OwnRight::exists)) {
        const std::string text = fmt::format("tapline's own schema lacks tables of {}", own_head);
        return Error(ErrorKind::refused, "behind_head", text, deploy_advice);
    }
    const std::string role = printable(session.text("SELECT current_user"));
    return Error(
        ErrorKind::refused,
        "missing_grants",
        fmt::format(
            "the role {} lacks privileges on tapline's tables that the {} needs", role, kind
        ),
        fmt::format(
            "as the database's owner, {}. If `grants` has never had this role's name, run "
            "`tapline-central grants --{}-role {}` instead",
            deploy_advice,
            kind,
            role
        )
    );
}

}  // namespace

bool is_behind_head(pg::Session& session) {
    return read_role_view(session).is_installed && read_own_version(session).is_behind();
}

std::optional<Error> find_schema_obstacle(pg::Session& session) {
    const RoleView role = read_role_view(session);
    if (!role.is_installed) {
        return Error(
            ErrorKind::refused,
            "behind_head",
            "this database doesn't have tapline's own schema",
            "if DATABASE_URL names the right database, run `sudo tapline-central setup`, or on a "
            "development database `tapline-central upgrade`"
        );
    }
    if (auto obstacle = role.may_read_version ? find_version_obstacle(read_own_version(session))
                                              : std::nullopt) {
        return obstacle;
    }
    if (role.may_read_log && session.run(utc_mode_ended_sql).empty()) {
        return Error(
            ErrorKind::refused,
            "behind_head",
            "this database's settling rules still run in UTC, as they did in tapline 0.1.0",
            deploy_advice
        );
    }
    return role.kind.empty() ? std::nullopt : find_grants_obstacle(session, role.kind);
}

void require_installed(pg::Session& session) {
    if (!read_role_view(session).is_installed) {
        require_current_schema(session);
    }
}

void require_current_schema(pg::Session& session) {
    if (const auto obstacle = find_schema_obstacle(session)) {
        throw Error(*obstacle);
    }
}

}  // namespace tapline::access
