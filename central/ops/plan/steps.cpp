#include "central/ops/plan/steps.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/grants.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// A replay doesn't resolve the names in a function's body, but lint does for triggers.
std::string find_broken_function(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const revision::IdSet& reverted
) {
    const revision::Lineage& app = set.front().lineage;
    lint::Catalog catalog = preflight::catalog_at(set, heads);
    const std::vector<std::string> ids = app.in_order(reverted);
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
        const lint::Report report = lint::lint_section(
            catalog, app.at(*id).downgrade, {*id, revision::Direction::downgrade}
        );
        for (const lint::Finding& finding : report.findings) {
            if (finding.hazard == lint::Hazard::breaks_function &&
                finding.severity == lint::Severity::block) {
                return "after this undo " + finding.message;
            }
        }
    }
    return {};
}

}  // namespace

bool has_edited_files(
    pg::Session& session, const revision::LineageSet& set, const revision::AppliedHeads& heads
) {
    revision::Ledger ledger(session);
    try {
        for (std::size_t i = 0; i < set.size(); ++i) {
            revision::check_digests(ledger, set[i], heads[i]);
        }
    } catch (const Error& error) {
        if (error.code() != "digest_changed") {
            throw;
        }
        return true;
    }
    return false;
}

revision::IdSet planned_ids(const Plan& plan) {
    revision::IdSet ids;
    for (const PlannedStep& step : plan.steps) {
        ids.insert(step.id);
    }
    return ids;
}

bool is_added_enum_value(const catalog::Finding& finding) {
    if (finding.change != catalog::Change::changed || finding.found.size() != 1 ||
        finding.expected.size() != 1 || !finding.found.contains("values") ||
        !finding.expected.contains("values")) {
        return false;
    }
    const auto found = split_at(" " + finding.found.at("values"), ',');
    return std::ranges::all_of(
        split_at(" " + finding.expected.at("values"), ','),
        [&found](const std::string& value) { return std::ranges::contains(found, value); }
    );
}

void require_reverted_schema(
    const pg::ConnectOptions& connect,
    std::vector<catalog::Finding> drift,
    const std::vector<std::string>& leftovers,
    const std::string& hint
) {
    std::vector<catalog::Acceptance> staying;
    std::erase_if(drift, [&](const catalog::Finding& finding) {
        const bool stays =
            is_added_enum_value(finding) || (finding.change == catalog::Change::added &&
                                             std::ranges::contains(leftovers, finding.object));
        if (stays) {
            staying.push_back({finding, "an undo left it"});
            report_lines(
                fmt::format("this stays, and isn't drift: {}\n", drift_lines({finding}).front())
            );
        }
        return stays;
    });
    if (!staying.empty()) {
        pg::Session session(connect);
        pg::Transaction transaction(session);
        catalog::write_accepted(session, staying, revision::who());
        transaction.commit();
    }
    if (!drift.empty()) {
        throw Error(
            ErrorKind::data,
            "drift",
            "the rollback didn't restore the previous schema: " + drift_lines(drift).front(),
            hint
        );
    }
}

DowngradeTrialResult try_downgrade(
    pg::Session& session,
    const Plan& plan,
    std::size_t min_steps,
    const revision::RunOptions& options,
    const std::function<void(const std::string& step)>& after
) {
    struct Downgrade {
        std::string id;
        revision::Section section;
        revision::SqlSettings settings;
    };

    std::vector<Downgrade> steps;
    {
        const revision::LineageSet set = planned_files(plan);
        revision::Runner runner(set, options);
        for (const revision::PartStep& one : runner.preview_revert(planned_ids(plan)).steps) {
            const revision::Revision& file = set[one.part].lineage.at(one.step.id);
            steps.push_back(
                {file.id, file.downgrade, revision::settings_of(set[one.part].name, file)}
            );
        }
    }
    if (steps.size() < min_steps) {
        return {steps.size(), false};
    }
    const std::string lock_timeout(session.run("SHOW lock_timeout")[0].text(0));
    for (const auto& [id, down, settings] : steps) {
        if (!down.transaction || !down.batches.empty()) {
            return {steps.size(), false};
        }
        session.run(revision::user_settings_sql(settings));
        for (const revision::Statement& statement : down.statements) {
            session.run(statement.text);
        }
        session.reset_settings();
        session.query("SELECT set_config('lock_timeout', $1, true)", lock_timeout);
        after(id);
    }
    return {steps.size(), true};
}

std::vector<catalog::Acceptance> accepted_rules(
    const revision::LineageSet& set,
    const pg::ConnectOptions& connect,
    const std::vector<std::string>& accept
) {
    const std::vector<revision::StampPart> none(set.size());
    return accept.empty()
               ? std::vector<catalog::Acceptance>()
               : preflight::compare_before_stamp(set, none, connect, "", accept).accepted;
}

void write_stamp(
    const Plan& plan, const revision::LineageSet& set, const revision::RunOptions& options
) {
    if (plan.stamp.empty()) {
        if (const auto rules = accepted_rules(set, options.connect, plan.accept); !rules.empty()) {
            pg::Session session(options.connect);
            pg::Transaction transaction(session);
            revision::Ledger(session).bootstrap(set.back().name);
            catalog::write_accepted(session, rules, revision::who());
            transaction.commit();
        }
        return;
    }
    revision::Runner runner(set, options);
    // A run that goes on has done it, and its steps have moved the rows since.
    if (runner.applied() != plan.rows_before || !half_done_step(runner.session()).empty()) {
        return;
    }
    // A stamp of the current revision still accepts schema differences and edited files.
    const bool stands = plan.rows_before == plan.begins_at;
    const bool takes_over = !plan.keeps_alembic && revision::keeps_alembic(runner.session());
    if (stands && plan.accept.empty() && !takes_over &&
        !has_edited_files(runner.session(), set, plan.rows_before)) {
        return;
    }
    preflight::Parity parity;
    revision::StampRequest request{plan.stamp, true, {}, {}};
    request.look = [&](const std::vector<revision::StampPart>& parts) {
        parity =
            preflight::compare_before_stamp(set, parts, options.connect, plan.files, plan.accept);
        return parity.blocking.empty();
    };
    request.beside = [&](pg::Session& session) {
        catalog::write_accepted(session, parity.accepted, revision::who());
    };
    if (!runner.stamp_if(request)) {
        throw Error(
            ErrorKind::refused,
            "not_equal",
            fmt::format(
                "the schema has changed since the stamp was planned:\n"
                "{}",
                catalog::findings_text(parity.blocking)
            ),
            "nothing was stamped; plan again"
        );
    }
}

void require_others_stand(
    const revision::LineageSet& set,
    const revision::IdSet& reverted,
    const pg::ConnectOptions& connect
) {
    pg::Session session(connect);
    revision::AppliedHeads heads;
    for (const revision::DatabaseLineage& part : set) {
        heads.push_back(revision::Ledger(session).heads(part.name));
    }
    const revision::Lineage& app = set.front().lineage;
    revision::IdSet staying = app.with_ancestors(heads.front());
    std::erase_if(staying, [&reverted](const std::string& id) { return reverted.contains(id); });
    const revision::IdSet below = app.with_ancestors({reverted.begin(), reverted.end()});
    revision::IdSet beside = staying;
    std::erase_if(beside, [&below](const std::string& id) { return below.contains(id); });
    revision::AppliedHeads after = heads;
    after.front() = app.heads_of(staying);
    catalog::CheckOptions options;
    options.connect = connect;
    if (beside.empty()) {
        return;
    }
    const std::string why =
        catalog::try_replay(set, after, 0, options)
            ? find_broken_function(set, heads, reverted)
            : "it doesn't run on an empty database without what this undo removes";
    if (!why.empty()) {
        throw Error(
            ErrorKind::refused,
            "not_the_newest",
            fmt::format("{} can't stay, because {}", joined(beside, " or "), why),
            "nothing was changed in PostgreSQL; undo that first, with `change undo` or "
            "`downgrade`, "
            "and move its file away"
        );
    }
}

void refuse_other_plan(const Change& change) {
    throw Error(
        ErrorKind::refused,
        "plan_changed",
        fmt::format(
            "the files or the database have changed since {} was planned (digest {})",
            change.id,
            change.planned().digest.substr(0, 12)
        ),
        fmt::format(
            "nothing was changed; run `tapline-central change abandon {} --reason WHY`, then plan "
            "again",
            change.id
        )
    );
}

void give_grants(const Plan& plan, const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    if (!plan.settings.app_role.empty()) {
        access::run_grants(
            session, access::plan_app_grants(session, plan.settings.app_role, false), false
        );
    }
    // Between tapline's own steps, the running central keeps the grants that it has.
    if (access::is_behind_head(session)) {
        return;
    }
    if (!plan.settings.gateway_role.empty()) {
        access::run_grants(
            session, access::plan_gateway_grants(session, plan.settings.gateway_role, false), false
        );
    }
    if (!plan.settings.page_role.empty()) {
        access::run_grants(session, access::plan_page_grants(session, plan.settings.page_role));
    }
    // Roles that the settings don't name must go on settling too.
    std::ignore = access::renew_grants(session);
}

}  // namespace tapline::change
