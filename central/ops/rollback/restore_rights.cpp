#include "central/ops/rollback/restore_rights.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/catalog/scratch_server.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view foreign_database_owner_sql = R"sql(
SELECT datdba::regrole FROM pg_database WHERE datname = current_database() AND NOT pg_has_role(datdba, 'USAGE')
)sql";

constexpr std::string_view blocking_sessions_sql = R"sql(
SELECT string_agg(format('process %s (%s, %s)', a.pid, a.usename, coalesce(nullif(a.application_name, ''), 'no name')), ', '),
    bool_or(r.rolsuper)
FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid
WHERE a.datname = current_database() AND current_setting('is_superuser') = 'off'
    AND (r.rolsuper OR NOT (pg_has_role(r.oid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE')))
)sql";

std::string other_rollback_text(const Change& change) {
    if (!change.host_snapshot.empty()) {
        return fmt::format(
            "restore the snapshot '{}' with the host's own tools (docs/reference/hosted.md)",
            printable(change.host_snapshot)
        );
    }
    if (only_installs_tapline(change.planned())) {
        return "run `tapline-central uninstall`";
    }
    return "correct the failed statement or the rows on which it fails, finish a half-done step "
           "with "
           "`change apply`, and run `change undo` (docs/reference/hosted.md)";
}

}  // namespace

std::optional<RestoreObstacle> missing_restore_right(const pg::ConnectOptions& connect) {
    if (std::string why = catalog::why_no_scratch(connect); !why.empty()) {
        return {{std::move(why), "use a role with CREATEDB that may enter new databases"}};
    }
    const pg::Result owner = pg::Session(connect).run(foreign_database_owner_sql);
    if (!owner.empty()) {
        return {
            {"only its owner may rename the database",
             fmt::format("connect as {}", owner[0].text(0))}};
    }
    return std::nullopt;
}

std::optional<RestoreObstacle> blocking_sessions(pg::Session& session) {
    const pg::Result found = session.run(blocking_sessions_sql);
    if (found[0].is_null(0)) {
        return std::nullopt;
    }
    return {
        {"these sessions can't be ended: " + printable(std::string(found[0].text(0))),
         found[0].boolean(1)
             ? "close those sessions"
             : "close those sessions, or have pg_signal_backend granted to this role"}};
}

void require_restore_rights(const pg::ConnectOptions& connect, const Change& change) {
    auto obstacle = missing_restore_right(connect);
    if (!obstacle && !change.host_snapshot.empty()) {
        pg::Session session(connect);
        obstacle = blocking_sessions(session);
    }
    if (obstacle) {
        throw Error(
            ErrorKind::refused,
            "scratch_database",
            fmt::format(
                "this role can't roll {} back by a restore: {}", change.id, obstacle->problem
            ),
            fmt::format(
                "nothing was changed; {}; or {}", other_rollback_text(change), obstacle->remedy
            )
        );
    }
}

bool only_installs_tapline(const Plan& plan) {
    return brings_tapline(plan) && std::ranges::all_of(plan.steps, [](const PlannedStep& step) {
               return step.lineage == "tapline";
           });
}

}  // namespace tapline::change
