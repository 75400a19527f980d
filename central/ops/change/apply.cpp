#include "central/ops/change/apply.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/backup/take.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/change/correction.hpp"
#include "central/ops/change/impact/money_unit.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/author.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/ops/plan/steps.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// Change::several_roles() names the others.
std::string single_roles_text(const Change& change) {
    std::string text;
    for (const auto& [role, holder] : change.people) {
        const std::string person = person_of(holder.who);
        const auto is_theirs = [&person](const auto& held) {
            return person_of(held.second.who) == person;
        };
        if (std::ranges::count_if(change.people, is_theirs) == 1) {
            text += fmt::format("{} is {}\n", printable(person), role);
        }
    }
    return text;
}

class ApplySequence {
  public:
    ApplySequence(const ChangeContext& context, const ApplyRequest& request)
        : context_(context),
          request_(request),
          who_(change_author(context.settings).who),
          lock_(
              {[&context] { return context.connect; },
               context.settings.directory,
               request.command,
               who_,
               request.on_lock_lost}
          ),
          record_(plan_or_resume(context, request.plan)),
          set_(files_to_run(fold(record_).planned())) {}

    ApplyResult run() {
        if (auto refused = adopt_correction()) {
            return std::move(*refused);
        }
        refuse_unconverted_history(fold(record_));
        for (const std::string& id : request_.plan.approved_in) {
            const Change whole = fold(Record(context_.settings.directory, id, {who_, ""}));
            if (pg::Session session(context_.connect);
                is_window_open(session, whole.planned().window)) {
                inherit_approvals(record_, whole);
            }
        }
        check_gates();
        // A backup can take an hour, so obstacles that it can't remove are reported first. A change
        // is rehearsed and approved before its window opens.
        std::vector<std::string> later{"backup", "rehearsal", "growth", "roles", "window"};
        if (const Plan plan = fold(record_).planned();
            plan.lock_limit_ms > 0 && !is_blocked_by_lint(plan)) {
            later.emplace_back("lint");
        }
        if (auto obstacles = failed_except(later); !obstacles.empty()) {
            return refuse(std::move(obstacles));
        }
        const bool needs_rehearsal =
            has_failed("rehearsal") || has_failed("growth") || has_failed("lint");
        if (needs_rehearsal || has_failed("backup")) {
            if (!back_up_and_rehearse(needs_rehearsal)) {
                return {ApplyOutcome::rehearsal_failed, fold(record_), {}};
            }
            check_gates();
        }
        if (has_failed("roles") && failed_except({"roles", "window"}).empty()) {
            return {
                ApplyOutcome::needs_approval, fold(record_), failed_except({"window"}), summary()};
        }
        if (!failed_.empty()) {
            return refuse(failed_);
        }
        const DatabaseLock database_lock(context_.connect);
        request_.confirm(fold(record_), summary());
        approve_vacant_roles();
        if (request_.plan.is_whole_deployment) {
            record_.add(
                EventKind::abandoned,
                {{"reason", "it is approved, and runs in steps"}, {"split", true}}
            );
            announce(context_.connect, record_);
            return {ApplyOutcome::split, fold(record_), {}};
        }
        request_.stages.say("running " + record_.id());
        const bool closed = run_confirmed(context_, request_.run, record_, set_, lock_).closed;
        return {closed ? ApplyOutcome::closed : ApplyOutcome::run_failed, fold(record_), {}};
    }

  private:
    /// A draft that `deploy` made, and nobody else has approved, would only block what comes next.
    ApplyResult refuse(std::vector<Gate> gates) {
        const Change change = fold(record_);
        const bool only_waits = std::ranges::all_of(gates, [](const Gate& gate) {
            return gate.name == "window" || gate.name == "fleet";
        });
        if (change.planned().by_deploy && change.state < State::running &&
            change.people.size() == 1 && !only_waits) {
            record_.add(EventKind::abandoned, {{"reason", "it didn't pass its checks"}});
            announce(context_.connect, record_);
        }
        return {ApplyOutcome::gate_failed, fold(record_), std::move(gates)};
    }

    /// Returns a result if there is a correction that may not run.
    std::optional<ApplyResult> adopt_correction() {
        Change change = fold(record_);
        const std::optional<Planned> corrected = plan_correction(context_, change, set_);
        if (!corrected) {
            return std::nullopt;
        }
        if (Gate files = files_gate(corrected->plan.files); !files.open) {
            return ApplyResult{ApplyOutcome::gate_failed, change, {std::move(files)}};
        }
        Change proposed = change;
        proposed.plan = corrected->plan;
        refuse_unconverted_history(proposed);
        request_.stages.say(fmt::format("rehearsing the corrected {} on a copy", record_.id()));
        const Rehearsal rehearsal = rehearse_correction(quiet_context(), record_, *corrected, set_);
        if (!rehearsal.passed) {
            change.rehearsal_failure = failure_of(rehearsal);
            return ApplyResult{ApplyOutcome::rehearsal_failed, change, {}};
        }
        if (is_blocked_by_lint(corrected->plan, rehearsal)) {
            const Gate lint{
                "lint",
                false,
                "lint blocks the corrected revision",
                "use the safe form that `lint REVISION --dir DIR` shows, or allow the hazard"};
            return ApplyResult{ApplyOutcome::gate_failed, change, {lint}};
        }
        return std::nullopt;
    }

    /// The change as it will be after the confirmation. Nobody approves before seeing the summary.
    [[nodiscard]] Change as_confirmed() const {
        Change change = fold(record_);
        if (!request_.run.host_snapshot.empty()) {
            change.host_snapshot = request_.run.host_snapshot;
        }
        if (context_.settings.one_person || is_own_upgrade(change.planned())) {
            for (const std::string& role : change.missing_roles()) {
                change.people[role] = {who_, ""};
            }
        }
        return change;
    }

    void check_gates() {
        const Change change = as_confirmed();
        const std::chrono::minutes hold(request_.run.hold.minutes);
        failed_ = evaluate_gates(
            {context_, change, set_, hold, request_.run.hold_all, request_.run.host_snapshot}
        );
        warnings_.clear();
        for (const Gate& gate : failed_) {
            warnings_ += gate.open && gate.is_warning ? "warning: " + gate.measured + "\n" : "";
        }
        std::erase_if(failed_, [this](const Gate& gate) {
            return gate.open || (gate.name == "fleet" && request_.plan.is_whole_deployment);
        });
    }

    [[nodiscard]] bool has_failed(const std::string& gate) const {
        return std::ranges::count(failed_, gate, &Gate::name) > 0;
    }

    [[nodiscard]] std::vector<Gate> failed_except(const std::vector<std::string>& names) const {
        std::vector<Gate> gates = failed_;
        std::erase_if(gates, [&names](const Gate& gate) {
            return std::ranges::contains(names, gate.name);
        });
        return gates;
    }

    /// Returns false if the rehearsal failed. It runs on the copy that has verified the backup.
    bool back_up_and_rehearse(bool needs_rehearsal) {
        request_.stages.say("taking and verifying a backup");
        const backup::Store store(context_.backups);
        const backup::TrialPlace place = context_.choose_trial_place();
        const auto manifest =
            backup::take(store, context_.work, {who_, "", "before " + record_.id()});
        const backup::TrialCopy copy =
            backup::verify(store, manifest, context_.work, place, context_.restore_jobs, who_);
        if (!needs_rehearsal) {
            return true;
        }
        if (manifest.heads != fold(record_).planned().heads_text) {
            refuse_other_plan(fold(record_));  // Somebody has migrated since the gates' check.
        }
        request_.stages.say(fmt::format("rehearsing {} on a copy", record_.id()));
        return rehearse_on_copy(quiet_context(), record_, copy).passed;
    }

    /// The rehearsal's steps would bury the summary, but its warnings belong before the prompt.
    [[nodiscard]] ChangeContext quiet_context() const {
        ChangeContext quiet = context_;
        quiet.run.reporter = Reporter();
        const auto shown = std::make_shared<std::set<std::string>>();  // The upgrade runs twice.
        quiet.run.on_notice = [this, shown](const revision::Notice& notice) {
            if (notice.severity != "NOTICE" && shown->insert(revision::to_string(notice)).second) {
                request_.stages.say("  " + revision::to_string(notice));
            }
        };
        return quiet;
    }

    [[nodiscard]] std::string earlier_run_text(const Change& change) const {
        const Plan& plan = change.planned();
        const auto left = steps_to_do(plan, set_, heads_now(set_, context_.connect));
        std::vector<std::string> applied;
        for (std::size_t i = 0; left && i + left->size() < plan.steps.size(); ++i) {
            applied.push_back(plan.steps[i].id);
        }
        std::string text;
        if (!change.failure.message.empty()) {
            text = fmt::format("its last run failed: {}\n", change.failure.message);
        }
        if (!applied.empty()) {
            text += fmt::format("already applied, and not run again: {}\n", joined(applied));
        }
        if (change.is_corrected) {
            text +=
                "the revisions were corrected since. Rows that are written already keep their "
                "values "
                "unless while= still matches them, and the rehearsed downgrade didn't have them\n";
        }
        return text;
    }

    [[nodiscard]] std::string summary() const {
        const Change change = as_confirmed();
        const Plan& plan = change.planned();
        return fmt::format(
            "{} \"{}\" {} {} ({})\n{}{}{}{}{}{}the verified backup is in {}\n",
            change.id,
            plan.title,
            change.state < State::running ? "will run on" : "will resume on",
            plan.database,
            plan.environment,
            change.state < State::running ? "" : earlier_run_text(change),
            review_text(record_, change) + warnings_,
            single_roles_text(change),
            window_text(plan),
            contacts_text(context_.settings),
            failed_.empty() ? "all checks passed; " : "",
            context_.backups.string()
        );
    }

    void approve_vacant_roles() {
        const Change change = fold(record_);
        for (const std::string& role : change.missing_roles()) {
            check_approval(change, role, who_, context_.settings);
            approve(record_, change, role);
        }
    }

    const ChangeContext& context_;
    const ApplyRequest& request_;
    std::string who_;
    SharedLock lock_;
    Record record_;
    revision::LineageSet set_;
    std::vector<Gate> failed_;
    std::string warnings_;
};

}  // namespace

ApplyResult apply_change(const ChangeContext& context, const ApplyRequest& request) {
    return ApplySequence(context, request).run();
}

}  // namespace tapline::change
