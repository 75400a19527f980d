#include "central/ops/deploy/review.hpp"

#include <algorithm>
#include <sstream>

#include <fmt/format.h>

#include "central/ingest/rollout/store.hpp"
#include "central/ops/change/trial.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "common/revision/digest.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

/// Without a rehearsal that has timed the locks, only those on a developer's small tables pass.
void lint_pending(const Deployment& deployment) {
    const revision::Lineage& app = deployment.files.app;
    if (!deployment.state.manages_app) {
        return;
    }
    revision::IdSet applied = deployment.state.applied;
    std::erase_if(applied, [&](const std::string& id) { return app.find(id) == nullptr; });
    // The database of a CI job is empty, but the bar's isn't.
    const bool stands_for_bar = applied.empty() && deployment.request.dry_run;
    const revision::AppliedHeads heads{stands_for_bar ? app.bases() : app.heads_of(applied)};
    const revision::LineageSet set{deployment.lineages.front()};
    std::ostringstream findings;
    std::optional<pg::Session> session;
    if (deployment.site && !stands_for_bar && !deployment.is_production()) {
        session.emplace(deployment.context().connect);
    }
    try {
        preflight::refuse_hazards(
            set,
            heads,
            revision::plan_set(set, heads, revision::Direction::upgrade, "heads"),
            findings,
            session ? &*session : nullptr
        );
    } catch (const Error&) {
        deployment.person.warn(findings.str());
        throw;
    }
    deployment.person.warn(deployment.request.dry_run ? findings.str() : "");
}

}  // namespace

Reviewer::Reviewer(Deployment& deployment, const std::vector<change::Change>& changes)
    : deployment_(deployment) {
    if (deployment.request.dry_run) {
        return;
    }
    pg::Session session = deployment.connect();
    const std::string undone_at = last_undo_time(session);
    for (const change::Change& each : changes) {
        const bool is_approved = each.state == change::State::closed ||
                                 (each.state == change::State::split && each.split_at > undone_at);
        if (is_approved && each.planned().by_deploy &&
            change::is_window_open(session, each.planned().window)) {
            add(each);
        } else if (!change::is_over(each.state)) {
            open_ = each;
        }
    }
    // A rollout that has begun was reviewed then.
    const rollout::Plan plan = read_published(session);
    const std::size_t unchanged = rollout::count_unchanged(plan, deployment.files);
    for (const rollout::Rollout& each : plan.rollouts) {
        const std::size_t count = each.is_rollback ? 0 : plan.ordinal_of(each.target).value_or(0);
        for (std::size_t i = 0; i < std::min(count, unchanged); ++i) {
            const revision::SourceFile& file = deployment.files.revisions.files[i];
            const auto published =
                rollout::read_published_file(session, plan.chain[i].id).value_or("");
            if (i < deployment.state.released || published.starts_with(file.bytes)) {
                reviewed_.insert(review_key(StepKind::journals, plan.chain[i].id));
            }
        }
    }
}

void Reviewer::add(const change::Change& approved) {
    // A comment may hold a column's rule, so the digest isn't enough.
    for (const change::PlannedJournal& journal : approved.planned().journals) {
        const revision::Revision* file = deployment_.files.revisions.lineage.find(journal.id);
        if (file != nullptr && revision::digest(*file) == journal.digest &&
            file->upgrade.raw == journal.sql) {
            reviewed_.insert(review_key(StepKind::journals, journal.id));
        }
    }
    if (approved.state != change::State::split) {
        return;
    }
    split_changes_.push_back(approved.id);
    for (const change::PlannedStep& step : approved.planned().steps) {
        const revision::Revision* file = find_file(deployment_.files, {}, step.id);
        if (file != nullptr && revision::digest(*file) == step.digest) {
            reviewed_.insert(review_key(StepKind::postgresql, step.id));
        }
    }
}

change::PlanRequest Reviewer::request_for(const std::string& target, const Review& review) const {
    change::PlanRequest request = deployment_.request.plan;
    request.target = target;
    request.files = deployment_.state.manages_app ? deployment_.request.directory : "";
    request.by_deploy = true;
    for (const std::string& id : review.journals) {
        const revision::Revision& file = deployment_.files.revisions.lineage.at(id);
        request.journals.push_back({id, revision::digest(file), file.upgrade.raw});
    }
    return request;
}

/// Approvals that people have given to just this step aren't thrown away.
bool Reviewer::is_approved_alone(const Step& step) const {
    return open_ && open_->people.size() > 1 && step.kind == StepKind::postgresql &&
           std::ranges::equal(open_->planned().steps, step.revisions, {}, &change::PlannedStep::id);
}

Result Reviewer::review(std::span<const Step> rest) {
    if (!deployment_.is_production()) {
        const bool has_begun = rest.front().kind == StepKind::journals &&
                               review_before(rest, reviewed_).journals.empty();
        return has_begun ? Result() : rehearse(rest);
    }
    const bool one_person = deployment_.context().settings.one_person;
    // The open change may have been approved with other journal revisions than today's.
    for (int round = 0; round < 2; ++round) {
        const Review review = review_before(rest, reviewed_);
        const bool needs_nobody =
            review.revisions.empty() && (review.journals.empty() || one_person);
        if (review.is_own_change || needs_nobody || is_approved_alone(rest.front())) {
            return std::nullopt;
        }
        // With only journals left, the target is where PostgreSQL is.
        const std::string& installed = deployment_.files.tapline.real_heads().back();
        change::PlanRequest request =
            request_for(review.target.empty() ? installed : review.target, review);
        request.is_whole_deployment = true;
        const change::ApplyResult result = deployment_.person.apply_change(request, [] {});
        if (auto stop = stop_of_change(result)) {
            return stop;
        }
        add(result.change);
        open_.reset();
    }
    const Review left = review_before(rest, reviewed_);
    return left.revisions.empty() && left.journals.empty()
               ? Result()
               : Stop{"approval", "The files have changed since they were approved."};
}

Result Reviewer::rehearse(std::span<const Step> rest) {
    const Review review = review_before(rest, reviewed_);
    if (review.revisions.empty()) {
        return std::nullopt;
    }
    for (const std::string& id : review.revisions) {
        reviewed_.insert(review_key(StepKind::postgresql, id));
    }
    const bool is_dev = deployment_.environment == access::Environment::dev;
    change::TrialResult trial;
    if (!deployment_.site || deployment_.state.applied.empty()) {
        trial.obstacle =
            deployment_.site ? "the database has no revisions yet" : "no database is named";
    } else if (!is_dev || !review.is_own_change || deployment_.request.dry_run) {
        deployment_.person.report("rehearsing the plan on a copy\n");
        trial = change::try_change(deployment_.context(), request_for(review.target, {}));
    }
    if (!trial.obstacle.empty() && (deployment_.request.dry_run || !is_dev)) {
        deployment_.not_rehearsed = review.revisions;
        deployment_.person.warn(fmt::format(
            "NOT REHEARSED: {} in PostgreSQL, because {}\n",
            first_few(review.revisions, 3),
            trial.obstacle
        ));
    }
    has_passed_lint_ = !is_dev && trial.obstacle.empty();
    if (!has_passed_lint_ && (deployment_.request.dry_run || !review.is_own_change)) {
        lint_pending(deployment_);
    }
    // Developers edit their schema by hand, so only a revision that fails stops them.
    if (trial.failed_gates.empty() || (is_dev && trial.error.empty())) {
        deployment_.person.warn(
            trial.failed_gates.empty() ? ""
                                       : "warning: production would refuse this:\n" +
                                             change::gates_text(trial.failed_gates)
        );
        return std::nullopt;
    }
    deployment_.person.report(change::gates_text(trial.failed_gates));
    return trial.error.empty()
               ? Stop{"gate_failed", "The plan didn't pass the checks above.", exit_code(ErrorKind::refused)}
               : Stop{"rehearsal_failed", "The rehearsal of the plan failed.", 1};
}

Result Reviewer::apply(std::span<const Step> rest, const std::function<void()>& on_confirmed) {
    change::PlanRequest request = request_for(rest.front().target, review_before(rest, reviewed_));
    if (!deployment_.context().settings.one_person) {
        request.approved_in.assign(split_changes_.rbegin(), split_changes_.rend());
    }
    const change::ApplyResult result = deployment_.person.apply_change(request, on_confirmed);
    if (result.outcome == change::ApplyOutcome::closed) {
        add(result.change);
        open_.reset();
        deployment_.request.plan.accept.clear();  // They are no differences for the next change.
    }
    return stop_of_change(result);
}

bool Reviewer::has_passed_lint(const Step& step) const {
    return has_passed_lint_ && reviewed_.contains(review_key(step.kind, step.revisions.back()));
}

}  // namespace tapline::deploy
