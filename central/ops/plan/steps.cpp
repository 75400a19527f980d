#include "central/ops/plan/steps.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/grants.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/legacy_settings.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/revision/retirement.hpp"

namespace tapline::change {

namespace {

/// A target for each branch that has grown since `before`. A plain one would also revert the side
/// contracts of its revision, and miss those of earlier ones.
std::vector<std::string> branches_above(
    const revision::Lineage& lineage,
    const std::vector<std::string>& before,
    const std::vector<std::string>& applied
) {
    const revision::IdSet kept = lineage.with_ancestors(before);
    std::vector<std::string> targets;
    for (const std::string& id : lineage.with_ancestors(applied)) {
        const std::vector<std::string>& parents = lineage.at(id).revises;
        const auto is_kept = [&kept](const std::string& each) { return kept.contains(each); };
        if (!is_kept(id) && std::ranges::all_of(parents, is_kept)) {
            targets.push_back(id + "@" + (parents.empty() ? "base" : parents.front()));
        }
    }
    return targets;
}

/// act: with the runner of each lineage that is further than it was before, and where it goes.
void for_each_lineage_to_downgrade(
    const Plan& plan,
    const revision::AppliedHeads& before,
    const revision::RunOptions& options,
    const std::function<
        void(revision::Runner&, const revision::LineageSet&, const std::string& target)>& act
) {
    const revision::LineageSet all = planned_files(plan);
    for (std::size_t i = all.size(); i-- > 0;) {
        revision::LineageOptions only;
        if (!plan.files.empty()) {
            only.directory = plan.files;
        }
        only.only = all[i].name;
        const revision::LineageSet set = revision::load_lineages(only);
        revision::Runner runner(set, options);
        const revision::Lineage& lineage = set.front().lineage;
        const std::vector<std::string> applied = runner.applied().front();
        if (revision::main_heads(lineage, applied) != applied) {
            for (const std::string& target : branches_above(lineage, before[i], applied)) {
                act(runner, set, target);
            }
            continue;
        }
        if (before[i].size() > 1) {
            throw Error(
                ErrorKind::refused,
                "several_heads",
                fmt::format(
                    "a downgrade isn't possible, because {} was at several heads before the change",
                    revision::to_string(all[i].name)
                ),
                "roll back with `tapline-central change recover --restore`"
            );
        }
        if (applied != before[i]) {
            act(runner, set, before[i].empty() ? "base" : before[i].front());
        }
    }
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

void downgrade_to(
    const Plan& plan, const revision::AppliedHeads& before, const revision::RunOptions& options
) {
    for_each_lineage_to_downgrade(
        plan,
        before,
        options,
        [](revision::Runner& runner, const auto&, const auto& target) { runner.downgrade(target); }
    );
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
    for_each_lineage_to_downgrade(
        plan,
        plan.begins_at,
        options,
        [&steps](revision::Runner& runner, const auto& set, const auto& target) {
            for (const auto& one : runner.preview(revision::Direction::downgrade, target).steps) {
                const revision::Revision& file = set[one.part].lineage.at(one.step.id);
                const auto settings = revision::settings_of_step(
                    runner.session(), set[one.part].name, file, revision::Direction::downgrade
                );
                steps.push_back({file.id, file.downgrade, settings});
            }
        }
    );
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
    if (!plan.settings.gateway_role.empty()) {
        access::run_grants(
            session, access::plan_gateway_grants(session, plan.settings.gateway_role, false), false
        );
    }
    // The step that brings the page's tables may still be ahead.
    if (!plan.settings.page_role.empty() && level::has(session, level::Feature::page)) {
        access::run_grants(session, access::plan_page_grants(session, plan.settings.page_role));
    }
    // Roles that the settings don't name must go on settling too.
    std::ignore = access::grant_rights_of_rules(session);
}

}  // namespace tapline::change
