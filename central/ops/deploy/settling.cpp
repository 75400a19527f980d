#include "central/ops/deploy/settling.hpp"

#include <thread>

#include <fmt/format.h>

#include "central/db/access/grants.hpp"
#include "central/ingest/fleet/devices/centrals.hpp"
#include "central/ingest/offline/replay.hpp"
#include "central/ingest/pours/stored_values.hpp"
#include "central/ops/deploy/alembic.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/health/problems.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::deploy {

namespace {

// $1 the seconds after which a central is silent
constexpr std::string_view running_centrals_sql =
    "SELECT FROM tapline.central WHERE NOT stopped AND seen_at > now() - make_interval(secs => "
    "$1::bigint)";

}  // namespace

SettlingGuard::SettlingGuard(const Deployment& deployment)
    : deployment_(deployment), deployed_(deployment.state.released) {
    pg::Session session = deployment.connect();
    try {
        note_rules(session);
    } catch (const Error& error) {
        // The deployment may be what makes the rules fit.
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
    }
}

void SettlingGuard::note_rules(pg::Session& session) {
    bar::forget_rules();
    const bar::Chosen before = std::exchange(last_, bar::choose_rules(session));
    if (before.rules != nullptr && before.schema_mark == last_.schema_mark &&
        before.rules->added_columns != last_.rules->added_columns) {
        rules_known_at_ = std::chrono::steady_clock::now() + bar::cache_lifetime;
    }
}

void SettlingGuard::grant_rights() const {
    pg::Session session = deployment_.connect();
    for (const std::string& role : access::renew_grants(session)) {
        deployment_.person.warn(fmt::format("granted {} what the settling rules now need\n", role));
    }
}

void SettlingGuard::require_settling(const Step* rollout) {
    pg::Session session = deployment_.connect();
    can_settle_ = false;
    if (!has_rollouts(session)) {
        return;
    }
    try {
        bar::forget_rules();
        if (!deployment_.state.manages_app) {
            const std::size_t end =
                rollout == nullptr
                    ? deployed_
                    : deployment_.files.revisions.lineage.position(rollout->target) + 1;
            deployment_.person.report(
                sync_column_rules(session, deployment_.files, std::exchange(deployed_, end), end)
            );
        }
        grant_rights();
        note_rules(session);
        if (const std::string fault = offline::first_invalid_statement(session); !fault.empty()) {
            throw Error(
                ErrorKind::refused,
                "bad_rules",
                "pours would wait, because PostgreSQL refuses " + fault,
                deployment_.state.manages_app
                    ? "run `tapline-central deploy --undo`, correct the rule, and deploy again"
                    : "correct the rule, and deploy again"
            );
        }
        can_settle_ = true;
    } catch (const Error& error) {
        if (rollout != nullptr || error.kind() != ErrorKind::refused ||
            !session.query(running_centrals_sql, fleet::central_silent_after_s).empty()) {
            throw;
        }
        deployment_.person.warn(fmt::format("warning: no pour would settle now: {}\n", error.what())
        );
    }
}

void SettlingGuard::fill_columns() {
    if (!can_settle_) {
        return;
    }
    // Until then, a central may still settle a pour without the new rule.
    std::this_thread::sleep_until(rules_known_at_);
    pg::Session session = deployment_.connect();
    if (last_.rules->search.empty() && !last_.rules->added_columns.empty()) {
        deployment_.person.warn(
            "warning: earlier values aren't filled in, because the settling rules have no section "
            "`search` to find their pours\n"
        );
    }
    for (const auto& [column, pours] :
         pours::fill_added_columns(session, [this] { return deployment_.is_interrupted(); })) {
        if (pours > 0) {
            deployment_.person.report(
                fmt::format("filled {} in {}\n", printable(column), counted(pours, "earlier pour"))
            );
        }
    }
    for (const pours::ValueProblem& found : pours::read_value_problems(session, *last_.rules)) {
        deployment_.person.warn(
            "note: " + health::summary_of(health::value_problem(found, {})) + "\n"
        );
    }
}

}  // namespace tapline::deploy
