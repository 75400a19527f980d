#include "central/ops/deploy/own_upgrade.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/grants.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/schema/revision/utc_mode.hpp"

namespace tapline::deploy {

namespace {

Result ask_about_utc_mode(const Deployment& deployment, const std::string& consequences) {
    deployment.person.warn(consequences);
    if (consequences.empty() || deployment.request.end_utc_mode ||
        deployment.person.agrees("Use the database's own settings from now on?")) {
        return std::nullopt;
    }
    return Stop{
        "utc_mode",
        "Ending the UTC mode may change results, as described above. To agree, use a terminal, or "
        "add --end-utc-mode."};
}

Result apply_own_revisions(Deployment& deployment) {
    if (deployment.is_production()) {
        change::PlanRequest request = deployment.request.plan;
        request.title = fmt::format("upgrade tapline to {}", access::own_head);
        request.only_own = true;
        if (auto stop = stop_of_change(deployment.person.apply_change(request, [] {}))) {
            return stop;
        }
        deployment.request.plan.accept.clear();  // They are no differences for the next change.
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

Stop end_of_dry_run(Deployment& deployment) {
    deployment.not_rehearsed.emplace_back(access::own_head);
    return {
        "",
        "This was a dry run, so nothing was changed. A deployment first upgrades tapline's own "
        "schema, and your revisions can be planned and rehearsed only after that.",
        0};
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
    const std::string consequences = revision::utc_mode_consequences(session);
    if (deployment.request.dry_run) {
        for (const std::string& role : access::roles_with_stale_grants(session)) {
            deployment.person.warn(fmt::format("A deployment renews the grants of {}.\n", role));
        }
        deployment.person.warn(consequences);
        return keeps_utc || needs_revisions ? end_of_dry_run(deployment) : Result();
    }
    if (auto stop = ask_about_utc_mode(deployment, consequences)) {
        return stop;
    }
    if (auto stop = needs_revisions ? apply_own_revisions(deployment) : Result()) {
        return stop;
    }
    // It can't be undone, so it follows the change's backup.
    if (keeps_utc) {
        if (!consequences.empty() && deployment.is_production()) {
            deployment.person.require_word(deployment.database, "this ends the UTC mode");
        }
        revision::end_utc_mode(session);
        deployment.own_changes.emplace_back("It has ended the UTC mode.");
    }
    if (!is_installed) {
        return std::nullopt;
    }
    for (const std::string& role : access::renew_grants(session)) {
        deployment.own_changes.push_back(fmt::format("It has renewed the grants of {}.", role));
    }
    access::require_current_schema(session);
    deployment.person.restart_outdated_service();
    return std::nullopt;
}

}  // namespace tapline::deploy
