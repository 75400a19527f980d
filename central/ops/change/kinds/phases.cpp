#include "central/ops/change/kinds/phases.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/backup/take.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/notices/sql_notices.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "central/schema/rekey/files.hpp"
#include "central/schema/rekey/rollback.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

bool has_step(const Plan& plan, const std::string& id) {
    return std::ranges::count(plan.steps, id, &PlannedStep::id) > 0;
}

const std::string& start_of(const Plan& plan) {
    return plan.begins_at.front().front();
}

/// Taps are served during a rollback of phases, so its index builds must leave them a core.
class OpenBar final : public revision::Company {
    bool before_piece(const std::string& /*step*/, std::size_t /*statement*/) override {
        return true;
    }

    void after_page(std::chrono::microseconds /*took*/) override {}

    void before_last_pages() override {}
};

void downgrade_phases_to(
    const ChangeContext& context, const Plan& plan, const std::string& target
) {
    OpenBar bar;
    revision::RunOptions run = context.run;
    run.company = &bar;
    run.discard_rows = true;  // of the maps, which the caller has looked at
    rekey::roll_back_phases(planned_files(plan), run, target);
}

void require_no_drift(const ChangeContext& context, const Plan& plan) {
    const auto drift =
        drift_lines(drift_of(planned_files(plan), plan, context.connect, *context.work.catalogs));
    if (!drift.empty()) {
        throw Error(
            ErrorKind::data,
            "drift",
            "the phases were rolled back, but the schema differs from its revisions: " +
                drift.front(),
            "`tapline-central check --sql` drafts the repair"
        );
    }
}

void refuse_to_lose_keys(pg::Session& session, const rekey::Conversion& conversion) {
    if (const std::int64_t chosen = rekey::chosen_keys(session, conversion); chosen > 0) {
        const bool only_maps =
            rekey::step_before(rekey::position_of(session), 0) == conversion.steps().front();
        throw Error(
            ErrorKind::refused,
            "would_be_lost",
            fmt::format(
                "dropping the key maps would lose {} uuids that programs chose; their rows would "
                "stay",
                chosen
            ),
            fmt::format(
                "{}. To accept the loss, add --lose {}",
                only_maps ? "only the maps are left; to keep them, copy them elsewhere first, or "
                            "resume the conversion with `change run`"
                          : "--phases current keeps the maps",
                conversion.schema()
            )
        );
    }
}

/// Differs after any piece of a phase has been committed. Empty: the database can't be queried.
std::string progress_of(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        std::string progress = "at " + backup::heads_of(session);
        for (const auto& half : revision::HalfDoneLedger(session).all(revision::LineageName::app)) {
            progress += fmt::format(" {} {} {} {}", half.id, half.pieces, half.rows, half.started);
        }
        return progress;
    } catch (const Error&) {
        return {};
    }
}

/// One change's part of a rollback of phases. The constructor refuses one that isn't proven.
class PhaseRollback {
  public:
    PhaseRollback(const ChangeContext& context, Record& record, RollbackStarted rollback)
        : context_(context),
          record_(record),
          plan_(fold(record).planned()),
          rollback_(std::move(rollback)),
          target_(rollback_.target.value()),
          partly_(has_step(plan_, target_)) {
        pg::Session session(context.connect);
        if (const RollbackStrategy way =
                choose_rollback_strategy(context.connect, session, record, std::nullopt);
            way.way == RollbackMethod::restore) {
            throw Error(
                ErrorKind::refused,
                "no_way_back",
                fmt::format(
                    "change {} can't be rolled back phase by phase: {}", record.id(), way.why
                ),
                "run `tapline-central change recover` to restore the change's backup"
            );
        }
    }

    void begin() const { record_.add(EventKind::recovering, rollback_); }

    void go() const {
        ChangeContext recorded = context_;
        record_sql_notices(record_, recorded.run, [&] {
            downgrade_phases_to(recorded, plan_, partly_ ? target_ : start_of(plan_));
        });
    }

    /// The same, but a failure that changed nothing leaves the change in its earlier state.
    void run_or_record_refusal() const {
        const std::string before = progress_of(context_.connect);
        try {
            go();
        } catch (const Error& error) {
            if (!before.empty() && progress_of(context_.connect) == before) {
                record_.add(EventKind::stays, {{"why", strip_error_detail(error.what())}});
            }
            throw;
        }
    }

    void check() const {
        end_hold(context_.connect, record_.id());
        require_no_drift(context_, plan_);
    }

    void end() const {
        const std::string message =
            fmt::format("it was rolled back to {}: {}", target_, rollback_.why);
        if (partly_) {
            record_.add(
                EventKind::stepped_back,
                {{"to", target_}, {"message", message}, {"option", rollback_.option}}
            );
        } else {
            record_.add(EventKind::recovered, {{"way", "downgrade"}});
            announce(context_.connect, record_);
        }
        notify(
            context_.settings,
            record_,
            partly_ ? "failed" : "recovered",
            partly_ ? message : rollback_.why
        );
    }

  private:
    const ChangeContext& context_;
    Record& record_;
    Plan plan_;
    RollbackStarted rollback_;
    std::string target_;
    bool partly_;  ///< some of the change's steps stay
};

}  // namespace

void place_phases(
    const revision::LineageSet& set, const std::vector<revision::PartStep>& steps, Plan& plan
) {
    OpenStatements all;
    for (const revision::PartStep& step : steps) {
        const revision::Revision& file = set[step.part].lineage.at(step.step.id);
        if (!rekey::is_generated_phase(file)) {
            return;
        }
        for (std::size_t i = 0; i < file.upgrade.statements.size(); ++i) {
            all[file.id].insert(i);
        }
    }
    if (steps.empty() || plan.begins_at.front().size() != 1) {
        return;
    }
    plan.conversion = rekey::read_step_name(steps.front().step.id)->conversion;
    plan.outside_hold = std::move(all);
    plan.backup_outside_hold = true;
    plan.kept_in_hold.clear();
    // Whatever a restore finds changed in an old column is somebody else's, and has to be listed.
    plan.writes.clear();
}

void roll_back_conversion(
    const ChangeContext& context, const Change& change, const std::vector<std::string>& lose
) {
    const Plan& plan = change.planned();
    pg::Session session(context.connect);
    const rekey::Conversion conversion = rekey::position_of(session).conversion;
    if (const std::string maps = conversion.steps().front();
        has_step(plan, maps) && !std::ranges::contains(lose, conversion.schema())) {
        refuse_to_lose_keys(session, conversion);
        downgrade_phases_to(context, plan, maps);
        refuse_to_lose_keys(session, conversion);  // only now can no program add one
    }
    downgrade_phases_to(context, plan, start_of(plan));
    end_hold(context.connect, change.id);  // of a killed run with --hold-all
    require_no_drift(context, plan);
}

void roll_back_phases(
    const ChangeContext& context, Record& record, const RollbackStarted& rollback
) {
    const PhaseRollback phases(context, record, rollback);
    phases.begin();
    phases.run_or_record_refusal();
    phases.check();
    phases.end();
}

void roll_back_phases(
    const ChangeContext& context,
    Record& later,
    Record& earlier,
    Lock& lock,
    const RollbackStarted& rollback
) {
    const PhaseRollback first(context, later, rollback);
    const PhaseRollback second(context, earlier, rollback);
    first.begin();
    first.run_or_record_refusal();
    first.check();
    // One of the records must hold the target at every moment. Otherwise a command that is repeated
    // after a kill would count its phases again from here.
    second.begin();
    lock.work_on(earlier.id());
    first.end();
    second.go();
    second.check();
    second.end();
}

PhaseRollbackPlan find_phases(pg::Session& session, const Record& record, RollbackOption option) {
    const Change change = fold(record);
    const Plan& plan = change.planned();
    const auto refuse = [&](const char* reason) {
        return Error(
            ErrorKind::refused,
            "no_such_phase",
            fmt::format("--phases doesn't apply to {}: {}", record.id(), reason),
            "nothing was changed; leave out --phases to roll back the whole change"
        );
    };
    const auto position = plan.conversion.empty() ? std::nullopt : rekey::find_position(session);
    // A repeated command must end where the killed one would have, and not further down. The
    // target of another command, or of the watch, may be much further down than this one asks for.
    const auto& unfinished = change.unfinished_rollback();
    const std::string begun =
        unfinished && unfinished->option == option ? unfinished->target.value_or("") : "";
    if (!position || (begun.empty() && !has_step(plan, rekey::step_before(*position, 0)))) {
        throw refuse("the change hasn't applied any generated phase of a key conversion");
    }
    const std::size_t count = option == RollbackOption::two_phases ? 2 : 1;
    const std::string target = begun.empty() ? rekey::step_before(*position, count) : begun;
    if (begun.empty() && target == rekey::step_before(*position, 0)) {
        throw refuse("only the conversion's key maps are left");
    }
    const RollbackStarted rollback{
        RollbackMethod::downgrade, "asked for by " + to_cli_flags(option), option, target};
    if (has_step(plan, target) || target == start_of(plan)) {
        return {rollback, ""};
    }
    for (const Change& other : changes_of_database(record.directory().parent_path(), plan)) {
        // A kill may have come after this rollback was recorded in the earlier change too.
        const auto& its = other.unfinished_rollback();
        const bool follows = its && its->target == target;
        if ((other.state == State::closed || follows) &&
            other.planned().conversion == plan.conversion &&
            has_step(other.planned(), start_of(plan))) {
            return {rollback, other.id};
        }
    }
    throw refuse("the previous change doesn't consist of phases of this conversion");
}

}  // namespace tapline::change
