#include "central/ops/change/apply.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/backup/take.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/status_text.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

bool is_same_plan(const Plan& left, const Plan& right) {
    return left.digest == right.digest && left.heads_text == right.heads_text &&
           left.environment == right.environment && left.files == right.files &&
           left.findings == right.findings && left.window.from == right.window.from &&
           left.window.until == right.window.until;
}

Record plan_or_resume(const ChangeContext& context, PlanRequest request) {
    const std::string& directory = context.settings.directory;
    pg::Session session(context.connect);
    const std::optional<Change> open = find_open_change(session, directory);
    if (open && open->planned().title == printable(request.title)) {
        if (open->state >= State::running) {
            return {directory, open->id, change_author()};
        }
        request.replaces = open->id;
    }
    // This refuses if another change is open.
    const Planned planned = make_plan(context.connect, context.settings, directory, request);
    if (open) {
        Record earlier(directory, open->id, change_author());
        if (is_same_plan(open->planned(), planned.plan)) {
            return earlier;
        }
        earlier.add(EventKind::abandoned, {{"reason", "the plan is out of date and is replaced"}});
    }
    return record_plan(context.connect, context.settings, directory, planned);
}

class ApplySequence {
  public:
    ApplySequence(const ChangeContext& context, const ApplyRequest& request)
        : context_(context),
          request_(request),
          lock_(context.settings.directory, request.command, change_author().who),
          record_(plan_or_resume(context, request.plan)),
          set_(files_to_run(fold(record_).planned())) {}

    ApplyResult run() {
        check_gates();
        // A backup can take an hour, so obstacles that it can't remove are reported first.
        if (auto obstacles = failed_except({"backup", "rehearsal", "growth", "roles"});
            !obstacles.empty()) {
            return {ApplyOutcome::gate_failed, fold(record_), std::move(obstacles)};
        }
        const bool needs_rehearsal = has_failed("rehearsal") || has_failed("growth");
        if (needs_rehearsal || has_failed("backup")) {
            take_verified_backup();
        }
        if (needs_rehearsal) {
            request_.on_stage(fmt::format("rehearsing {} on a copy", record_.id()));
            if (!rehearse_on_backup(context_, record_, request_.open_scratch_server).passed) {
                return {ApplyOutcome::rehearsal_failed, fold(record_), {}};
            }
        }
        const DatabaseLock database_lock(context_.connect);
        check_gates();
        if (!failed_.empty()) {
            const bool only_roles = failed_except({"roles"}).empty();
            return {
                only_roles ? ApplyOutcome::needs_approval : ApplyOutcome::gate_failed,
                fold(record_),
                failed_};
        }
        request_.confirm(fold(record_), summary());
        approve_vacant_roles();
        request_.on_stage("running " + record_.id());
        const bool closed = run_confirmed(context_, request_.run, record_, set_, lock_).closed;
        return {closed ? ApplyOutcome::closed : ApplyOutcome::run_failed, fold(record_), {}};
    }

  private:
    /// The change as it will be after the confirmation. Nobody approves before seeing the summary.
    [[nodiscard]] Change as_confirmed() const {
        Change change = fold(record_);
        if (context_.settings.one_person) {
            for (const std::string& role : change.missing_roles()) {
                change.people[role] = {change_author().who, ""};
            }
        }
        return change;
    }

    void check_gates() {
        const Change change = as_confirmed();
        const std::chrono::minutes hold(request_.run.hold.minutes);
        failed_ = evaluate_gates({context_, change, set_, hold, request_.run.hold_all});
        std::erase_if(failed_, [](const Gate& gate) { return gate.open; });
    }

    [[nodiscard]] bool has_failed(const std::string& gate) const {
        return std::ranges::count(failed_, gate, &Gate::name) > 0;
    }

    [[nodiscard]] std::vector<Gate> failed_except(const std::vector<std::string>& names) const {
        std::vector<Gate> gates = failed_;
        std::erase_if(gates, [&names](const Gate& gate) { return has_item(names, gate.name); });
        return gates;
    }

    void take_verified_backup() const {
        request_.on_stage("taking and verifying a backup");
        const backup::Store store(context_.backups);
        const ScratchServer server = request_.open_scratch_server();
        const std::string who = revision::who();
        const auto manifest =
            backup::take(store, context_.work, {who, "", "before " + record_.id()});
        static_cast<void>(
            backup::verify(store, manifest, context_.work, server.place, context_.restore_jobs, who)
        );
    }

    [[nodiscard]] std::string summary() const {
        const Change change = as_confirmed();
        const Plan& plan = change.planned();
        return fmt::format(
            "{} \"{}\" {} {} ({})\n{}{}{}every gate is open; the verified backup is in {}\n",
            change.id,
            plan.title,
            change.state < State::running ? "will run on" : "will resume on",
            plan.database,
            plan.environment,
            review_text(record_, change),
            window_text(plan),
            contacts_text(context_.settings),
            context_.backups.string()
        );
    }

    void approve_vacant_roles() {
        const Change change = fold(record_);
        for (const std::string& role : change.missing_roles()) {
            check_approval(change, role, change_author().who, context_.settings);
            approve(record_, change, role);
        }
    }

    const ChangeContext& context_;
    const ApplyRequest& request_;
    Lock lock_;
    Record record_;
    revision::LineageSet set_;
    std::vector<Gate> failed_;
};

}  // namespace

std::optional<Change> find_open_change(pg::Session& session, const std::string& directory) {
    const DatabaseIdentity database = identify(session);
    Plan plan;
    plan.cluster = database.cluster;
    plan.database = database.name;
    for (Change& change : changes_of_database(directory, plan)) {
        if (!is_over(change.state)) {
            return std::move(change);
        }
    }
    return std::nullopt;
}

ApplyResult apply_change(const ChangeContext& context, const ApplyRequest& request) {
    return ApplySequence(context, request).run();
}

}  // namespace tapline::change
