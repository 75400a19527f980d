#include "central/ops/deploy/own_upgrade.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/grants.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/schema/revision/utc_mode.hpp"

namespace tapline::deploy {

namespace {

Result end_utc_mode_if_agreed(Deployment& deployment, pg::Session& session) {
    const std::string consequences = revision::utc_mode_consequences(session);
    deployment.person.warn(consequences);
    if (!consequences.empty() && !deployment.request.end_utc_mode &&
        !deployment.person.agrees("Use the database's own settings from now on?")) {
        return Stop{
            "utc_mode",
            "Ending the UTC mode may change results, as described above. To agree, use a "
            "terminal, or add --end-utc-mode."};
    }
    revision::end_utc_mode(session);
    deployment.own_changes.emplace_back("It has ended the UTC mode.");
    return std::nullopt;
}

Result apply_own_revisions(Deployment& deployment) {
    if (deployment.is_production()) {
        const change::PlanRequest& asked = deployment.request.plan;
        change::PlanRequest request;
        request.title = fmt::format("upgrade tapline to {}", access::own_head);
        request.from = asked.from;
        request.until = asked.until;
        // In a project, the differences are those of the bar's tables.
        request.accept = deployment.request.directory.empty() ? asked.accept : request.accept;
        if (auto stop = stop_of_change(deployment.person.apply_change(request, [] {}))) {
            return stop;
        }
    } else {
        deployment.person.migrate({"tapline", ""}, {.target = "heads"});
    }
    deployment.own_changes.push_back(
        fmt::format("It has brought tapline's own schema to {}.", access::own_head)
    );
    return std::nullopt;
}

/// A change that was killed after its last revision still has to be verified and closed.
bool has_open_upgrade(const Deployment& deployment) {
    return std::ranges::any_of(deployment.read_changes(), [](const change::Change& each) {
        return !change::is_over(each.state) && each.state >= change::State::running &&
               change::is_own_upgrade(each.planned()) && each.planned().files.empty();
    });
}

}  // namespace

Result upgrade_own_schema(Deployment& deployment) {
    pg::Session session = deployment.connect();
    const bool is_installed = level::has(session, level::Feature::settling);
    const bool keeps_utc = revision::keeps_utc(session);
    if (!is_installed && !keeps_utc) {
        return std::nullopt;
    }
    deployment.database = session.text("SELECT current_database()");
    deployment.environment = access::environment_of(session).environment;
    const bool needs_revisions = access::is_behind_head(session) || has_open_upgrade(deployment);
    if (deployment.request.dry_run && (keeps_utc || needs_revisions)) {
        deployment.person.warn(revision::utc_mode_consequences(session));
        deployment.not_rehearsed.emplace_back(access::own_head);
        return Stop{
            "",
            "This was a dry run, so nothing was changed. A deployment first upgrades tapline's own "
            "schema, and your revisions can be planned and rehearsed only after that.",
            0};
    }
    if (deployment.request.dry_run) {
        return std::nullopt;
    }
    if (auto stop = keeps_utc ? end_utc_mode_if_agreed(deployment, session) : Result();
        stop || !is_installed) {
        return stop;
    }
    if (auto stop = needs_revisions ? apply_own_revisions(deployment) : Result()) {
        return stop;
    }
    for (const std::string& role : access::grant_rights_of_rules(session)) {
        deployment.own_changes.push_back(fmt::format("It has renewed the grants of {}.", role));
    }
    access::require_current_schema(session);
    deployment.person.restart_outdated_service();
    return std::nullopt;
}

}  // namespace tapline::deploy
