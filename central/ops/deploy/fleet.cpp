#include "central/ops/deploy/fleet.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "central/db/compat/blockers.hpp"
#include "central/ingest/rollout/control.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/read_server.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

constexpr std::size_t max_shown_devices = 10;

bool is_central_stopped(pg::Session& session) {
    health::State state;
    state.now = health::read_now(session);
    state.centrals = health::read_centrals(session);
    return health::no_central_problem(state).has_value();
}

class FleetWatch {
  public:
    explicit FleetWatch(const Deployment& deployment)
        : session(deployment.connect()),
          overview(rollout::read_snapshot(session)),
          deployment_(deployment),
          deadline_(std::chrono::steady_clock::now() + deployment.request.timeout) {
        std::ignore = changed_devices();
        if (is_central_stopped(session)) {
            deadline_ = {};
        }
    }

    /// Polls while the condition holds, until the timeout, a pause or Ctrl-C.
    void wait_while(const std::function<bool()>& condition) {
        std::chrono::milliseconds interval(100);
        while (true) {
            overview = rollout::read_snapshot(session);
            deployment_.person.show_devices(changed_devices());
            if (!condition() || overview.pause || deployment_.is_interrupted() ||
                std::chrono::steady_clock::now() >= deadline_) {
                return;
            }
            std::this_thread::sleep_for(interval);
            interval = std::min(interval * 5 / 4, std::chrono::milliseconds(2'000));
        }
    }

    void wait_for_migrations() {
        wait_while([this] { return overview.is_advancing(); });
    }

    [[nodiscard]] Stop stop() const {
        deployment_.person.show_rollout(overview);
        return stop_of_rollout(overview);
    }

    /// The newest rollout, if it leads to this revision.
    [[nodiscard]] std::optional<rollout::Rollout> rollout_to(const std::string& target) const {
        const auto& rollouts = overview.plan.rollouts;
        const bool fits =
            !rollouts.empty() && !rollouts.front().is_rollback && rollouts.front().target == target;
        return fits ? std::optional(rollouts.front()) : std::nullopt;
    }

    pg::Session session;
    rollout::Overview overview;

  private:
    std::vector<rollout::JournalStatus> changed_devices() {
        std::vector<rollout::JournalStatus> changed;
        std::set<std::pair<std::string, rollout::Reason>> seen;
        for (const rollout::JournalStatus& status : overview.journals) {
            const auto key = *seen.emplace(status.journal.device, status.reason).first;
            if (!shown_.contains(key) && status.reason != rollout::Reason::not_in_stage &&
                status.reason != rollout::Reason::queued) {
                changed.push_back(status);
            }
        }
        shown_ = std::move(seen);
        return changed;
    }

    const Deployment& deployment_;
    std::chrono::steady_clock::time_point deadline_;
    std::set<std::pair<std::string, rollout::Reason>> shown_;
};

/// The stage's devices that can still show something.
std::set<std::string> devices_in_stage(const FleetWatch& watch, const rollout::Rollout& current) {
    std::set<std::string> devices;
    for (const rollout::JournalStatus& status : watch.overview.journals) {
        if (current.includes(status.journal.device)) {
            devices.insert(status.journal.device);
        }
    }
    return devices;
}

/// The agent can't see the tap's own errors, so only a pour shows that the tap still works.
Result await_pours(FleetWatch& watch, Operator& person, const rollout::Rollout& current) {
    std::vector<std::string> idle;
    watch.wait_while([&] {
        const auto before = std::exchange(idle, devices_without_pours(watch.session, current));
        if (is_proven(devices_in_stage(watch, current).size(), idle.size())) {
            idle.clear();
        } else if (before.empty()) {
            person.report("  waiting for a pour at " + first_few(idle, max_shown_devices) + "\n");
        }
        return !idle.empty() && watch.overview.progress == rollout::Progress::stage_done;
    });
    if (watch.overview.pause) {
        return watch.stop();
    }
    if (idle.empty()) {
        return std::nullopt;
    }
    return Stop{
        "pours",
        fmt::format(
            "No pour has settled at {} since the migration. Pour a beer there, or add --widen to "
            "go on without one.",
            first_few(idle, max_shown_devices)
        )};
}

/// Somebody may have rolled it back, and then it must not be started again.
rollout::Rollout require_rollout(const FleetWatch& watch, const std::string& target) {
    const auto current = watch.rollout_to(target);
    if (!current) {
        throw Error(
            ErrorKind::refused,
            "changed_meanwhile",
            fmt::format("somebody has ended the rollout of {}", target),
            "`tapline-central rollout log` shows who"
        );
    }
    return *current;
}

}  // namespace

Result stop_if_paused(const Deployment& deployment) {
    if (pg::Session session = deployment.connect(); !has_rollouts(session)) {
        return std::nullopt;
    }
    const FleetWatch watch(deployment);
    const rollout::Plan& plan = watch.overview.plan;
    const std::size_t unchanged = rollout::count_unchanged(plan, deployment.files);
    // Correcting a revision's file ends its rollout.
    const bool is_paused = std::ranges::any_of(plan.rollouts, [&](const rollout::Rollout& each) {
        return each.pause && !each.pause->is_outdated_rollback() &&
               (each.is_rollback || plan.ordinal_of(each.target) <= unchanged);
    });
    return is_paused ? watch.stop() : Result();
}

void restrict_to_closing_time(const Deployment& deployment) {
    if (pg::Session session = deployment.connect(); !has_rollouts(session)) {
        return;
    }
    FleetWatch watch(deployment);
    const auto current = watch.rollout_to(watch.overview.target);
    if (current && !current->when_closed && !current->pause &&
        watch.overview.progress != rollout::Progress::done) {
        rollout::extend(
            watch.session,
            {.when_closed = true, .taps_updated = deployment.request.taps_updated},
            revision::who()
        );
    }
}

Result roll_out_in_stages(Deployment& deployment, const Step& step) {
    const Request& options = deployment.request;
    rollout::Publication files = deployment.files;
    files.count = files.revisions.lineage.position(step.target) + 1;
    FleetWatch watch(deployment);
    bool is_started = watch.rollout_to(step.target) &&
                      rollout::count_unchanged(watch.overview.plan, files) == files.count;
    // A retirement changes no journal, so there is nothing to try on a few taps first.
    const bool is_harmless = std::ranges::all_of(step.revisions, [&files](const std::string& id) {
        return files.revisions.lineage.at(id).upgrade.statements.empty();
    });
    const std::size_t changes_before = deployment.journal_changes.size();
    // Each round adds devices.
    while (true) {
        std::set<std::string> devices;
        if (is_started) {
            watch.wait_for_migrations();
            const rollout::Rollout current = require_rollout(watch, step.target);
            const rollout::Progress progress = watch.overview.progress;
            const bool waits_for_absent = !current.all_devices && !options.widen;
            if (watch.overview.pause || progress == rollout::Progress::running ||
                (progress == rollout::Progress::waiting && waits_for_absent)) {
                return watch.stop();
            }
            if (current.all_devices) {
                return std::nullopt;
            }
            if (auto stop =
                    options.widen ? std::nullopt : await_pours(watch, deployment.person, current)) {
                return stop;
            }
            devices = devices_in_stage(watch, require_rollout(watch, step.target));
        }
        auto stage =
            is_harmless
                ? rollout::Stage{.all_devices = true}
                : next_stage(deployment.stages, read_candidates(watch.session, files), devices);
        if (!stage && !options.widen) {
            return Stop{
                "devices",
                "No device of the first stage is online with an agent that takes rollouts. "
                "`tapline-central devices` lists them; --widen goes on without that stage."};
        }
        // The earlier stages may have taken until the end of the window.
        if (auto stop =
                stop_before({StepKind::journals, step.target}, deployment.read_facts(step))) {
            return stop;
        }
        stage = stage.value_or(rollout::Stage{.all_devices = true});
        stage->when_closed = options.when_closed;
        stage->taps_updated = options.taps_updated;
        if (std::exchange(is_started, true)) {
            rollout::extend(watch.session, *stage, revision::who());
        } else {
            rollout::start(watch.session, files, *stage, revision::who());
            deployment.has_published = true;
        }
        const std::string scope = fmt::format(
            "{} to {}",
            step.target,
            stage->all_devices ? "all devices" : first_few(stage->devices, max_shown_devices)
        );
        deployment.person.report("rolling out " + scope + "\n");
        deployment.journal_changes.resize(changes_before);
        deployment.journal_changes.push_back("It has started the rollout of " + scope + ".");
    }
}

Result roll_back_journals(Deployment& deployment, const Step& step) {
    FleetWatch watch(deployment);
    const rollout::Plan plan = watch.overview.plan;
    const std::size_t ordinal = plan.ordinal_of(step.target).value_or(0);
    if (plan.rollouts.empty() || !plan.rollouts.front().is_rollback ||
        plan.ordinal_of(plan.rollouts.front().target) > ordinal) {
        rollout::roll_back(
            watch.session, step.target, revision::who(), deployment.request.taps_updated
        );
        deployment.journal_changes.push_back(
            "It has started the journals' rollback to " + rollout::display_name(step.target) + "."
        );
    }
    deployment.person.report(
        "rolling the journals back to " + rollout::display_name(step.target) + "\n"
    );
    watch.wait_for_migrations();
    return rollout::devices_above(watch.session, plan, ordinal).empty() ? Result() : watch.stop();
}

Result await_contract(const Deployment& deployment, const Step& step) {
    FleetWatch watch(deployment);
    std::vector<compat::Blocker> blockers;
    watch.wait_while([&] {
        blockers = compat::blockers(watch.session, step.target);
        // The next hello of such a device says that its old pours have arrived.
        const bool only_sending =
            std::ranges::count(blockers, compat::Reason::holds_old, &compat::Blocker::reason) ==
            std::ssize(blockers);
        return !blockers.empty() && (only_sending || watch.overview.is_advancing());
    });
    const std::string subject = deployment.state.manages_app
                                    ? "The contract"
                                    : "Alembic's revision that removes " + joined(step.removed);
    if (blockers.empty()) {
        deployment.person.report(
            fmt::format("Every journal has {}. {} may run.\n", step.target, subject)
        );
        if (step.is_retirement && !deployment.state.manages_app) {
            deployment.person.report(fmt::format(
                "To write it, run again: tapline-central revision --drop-column {}\n",
                printable(revision::retired_column(deployment.files.revisions.lineage.at(step.target
                )))
            ));
        }
        return std::nullopt;
    }
    if (watch.overview.pause) {
        return watch.stop();
    }
    deployment.person.report(
        step.removed.empty() ? "" : printable(joined(step.removed)) + " can't go yet:\n"
    );
    deployment.person.show_blockers(blockers);
    return Stop{
        watch.overview.has(rollout::Reason::bar_open) ? "closing_time" : "devices",
        subject + " must wait for the devices above. Retire one only if it is gone for good." +
            (step.is_retirement ? " Later revisions don't wait for this." : "")};
}

Result explain_stop(const Deployment& deployment, Result stop) {
    if (stop && stop->reason != "devices" && stop->reason != "pours") {
        return stop;
    }
    pg::Session session = deployment.connect();
    if (!has_rollouts(session)) {
        return stop;
    }
    if (stop && is_central_stopped(session)) {
        return Stop{
            "devices",
            "Central isn't running, so no device can migrate. Start it with `sudo systemctl start "
            "tapline-central`."};
    }
    const auto status = health::read_rollout(session);
    std::set<std::string> lost = status ? status->lost_revisions : std::set<std::string>();
    std::erase_if(lost, [&deployment](const std::string& id) {
        return deployment.files.revisions.lineage.find(id) != nullptr;
    });
    if (lost.empty()) {
        return stop;
    }
    return Stop{
        "lost_revision",
        fmt::format(
            "Taps have the revision {}, which these files and the restored database lack. Run "
            "`tapline-central deploy` in a checkout that has it. Only if none is left, take it off "
            "each Pi that `tapline-central rollout status` lists with it: install a tap program "
            "that doesn't use it, stop the program and the agent, run `tapline-agent journal "
            "downgrade FILE -1 --writer-stopped`, and start both again.",
            printable(joined(lost))
        )};
}

Result await_all_devices(const Deployment& deployment) {
    FleetWatch watch(deployment);
    watch.wait_for_migrations();
    const bool is_done =
        std::ranges::all_of(watch.overview.journals, [](const rollout::JournalStatus& status) {
            return status.reason == rollout::Reason::at_target ||
                   status.reason == rollout::Reason::skipped ||
                   status.reason == rollout::Reason::replaced;
        });
    if (is_done && watch.overview.has(rollout::Reason::skipped)) {
        deployment.person.show_rollout(watch.overview);
        return Stop{"skipped", "The deployment is done, except on the skipped devices above.", 0};
    }
    return is_done ? Result() : watch.stop();
}

}  // namespace tapline::deploy
