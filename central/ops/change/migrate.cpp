#include "central/ops/change/migrate.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ops/backup/offsite.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/cancel.hpp"
#include "central/ops/change/hold_rules.hpp"
#include "central/ops/change/impact/lock_limit.hpp"
#include "central/ops/change/impact/long_steps.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/monitoring/watch.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/notices/sql_notices.hpp"
#include "central/ops/change/pause.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/rehearsed_schemas.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/ops/rollback/charges.hpp"
#include "central/ops/rollback/external_write_tracker.hpp"
#include "central/ops/rollback/restore.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::change {

using revision::LineageSet;

namespace {

/// Long enough for a restart or a switch-over.
constexpr std::chrono::seconds reconnect_limit{20};

class Migration final : private revision::Company {
  public:
    Migration(
        const ChangeContext& context,
        const MigrateOptions& options,
        Record& record,
        const LineageSet& set
    )
        : context_(context),
          options_(options),
          record_(record),
          set_(set),
          change_(fold(record)),
          settings_(change_.planned().settings),
          run_(context.run),
          watch_(context, record) {
        run_.table_lock_wait = options.lock_wait;
    }

    /// false: it failed, and the record says how.
    bool go() {
        try {
            monitor_ = kind_of(change_.planned()).monitor(context_, record_, watch_);
            const std::chrono::seconds watch = monitoring_time();
            if (!apply() || (watch.count() != 0 && !monitor_->watch(watch))) {
                notify_failure(fold(record_).failure.message);
                return false;
            }
            record_.add(EventKind::closed, {{"heads", heads_now(set_, run_.connect)}});
            drop_old_copy();
            announce(run_.connect, record_);
            notify(context_.settings, record_, "finished");
            return true;
        } catch (const Error& error) {
            if (hold_) {
                wait_for_server();
                pause_or_serve();
            }
            fail(monitor_ ? monitor_->objection().value_or(error) : error);
            react_to_monitoring();
            return false;
        }
    }

  private:
    /// Only monitoring can show that the fault which monitoring found is gone.
    [[nodiscard]] std::chrono::seconds monitoring_time() const {
        std::int64_t seconds = 0;
        for (const Event& event : record_.events()) {
            if (event.kind() == EventKind::failed) {
                seconds = event.data.value(monitor_again_key, seconds);
            }
        }
        return options_.watch.count() != 0 ? options_.watch : std::chrono::seconds(seconds);
    }

    void react_to_monitoring() {
        try {
            if (monitor_) {
                monitor_->react(options_.lock_wait);
            }
        } catch (const Error& error) {
            fail(error);
        }
    }

    /// Of a rollback that was refused before this run.
    void drop_old_copy() {
        try {
            pg::Session session(run_.connect);
            drop_copy(session, copy_name(change_));
        } catch (const Error& error) {
            report_lines(fmt::format(
                "{} is kept and uses disk space: {}\n",
                copy_name(change_),
                strip_error_detail(error.what())
            ));
        }
    }

    void say(const std::string& line) const { run_.reporter.say(line); }

    /// For reading whole tables. Parallel workers would take the cores that settling needs.
    [[nodiscard]] pg::Session scanning_session() const {
        pg::Session session(run_.connect);
        if (!hold_) {
            session.run("SET max_parallel_workers_per_gather = 0");
        }
        return session;
    }

    /// The only place that opens or ends the hold.
    void set_hold(HoldNeed need) {
        if (need == HoldNeed::none) {
            serve_taps();
            return;
        }
        if (!hold_) {
            hold_.emplace(run_.connect, record_, settings_.freeze_role, options_.hold);
            say(hold_->is_held() ? "taps are on hold and keep their pours" : no_holds_yet);
        }
        if (need == HoldNeed::pause) {
            hold_->pause();
        }
    }

    /// Asks the database, because a lost connection or a kill leaves the last COMMIT in doubt.
    [[nodiscard]] bool has_written_settling_tables() const {
        if (pausing_steps_.empty()) {
            return false;
        }
        pg::Session session(run_.connect);
        const auto left = steps_to_do(change_.planned(), set_, heads_now(set_, run_.connect));
        return !left || left->size() < pausing_steps_.size() ||
               std::ranges::contains(pausing_steps_, half_done_step(session));
    }

    void wait_for_server() const {
        if (pg::accepts_connections(run_.connect)) {
            return;
        }
        say(fmt::format("PostgreSQL is away; waiting up to {} s for it", reconnect_limit.count()));
        const auto end = std::chrono::steady_clock::now() + reconnect_limit;
        while (!*run_.stop && std::chrono::steady_clock::now() < end &&
               !pg::accepts_connections(run_.connect)) {
            std::this_thread::sleep_for(std::chrono::milliseconds(200));
        }
    }

    /// Ends a failed run's work on the hold. Its own errors must not hide that failure.
    void pause_or_serve(bool commit_in_doubt = false) {
        try {
            // A COMMIT that waits for a standby isn't visible yet.
            needs_pause_ = (needs_pause_ && commit_in_doubt) || has_written_settling_tables();
            set_hold(needs_pause_ ? HoldNeed::pause : HoldNeed::none);
        } catch (const Error& error) {
            report_lines(
                fmt::format("the hold couldn't be updated: {}\n", strip_error_detail(error.what()))
            );
        }
        if (hold_) {
            hold_->leave_open();
            hold_.reset();
        }
    }

    void serve_taps() {
        if (hold_) {
            const bool was_held = hold_->is_held();
            hold_->release();
            hold_.reset();
            if (was_held) {
                say("the hold has ended");
            }
        } else {
            end_hold(run_.connect, change_.id);  // of a run that was killed
        }
    }

    /// At the first statement of each piece of a revision that has batch steps.
    void track_piece(const revision::StatementProgress& progress) {
        constexpr std::string_view name_sql =
            "SELECT format('%s.%I', relnamespace::regnamespace, relname) FROM pg_class WHERE oid = "
            "to_regclass($1)";
        in_pieces_ = true;
        const revision::Section& up = progress.revision.upgrade;
        const auto batch =
            std::ranges::find(up.batches, progress.statement, &revision::BatchStep::statement);
        if (batch == up.batches.end()) {
            if (hold_) {
                others_->in_pieces();
            }
            return;
        }
        // Who sets freeze_role relies on nobody else writing, so a rollback has to ask first.
        if (hold_ || settings_.freeze_role.empty()) {
            for (const pg::Row table : pg::Session(run_.connect).query(name_sql, batch->table)) {
                others_->in_pieces(std::string(table.text(0)));
            }
        }
    }

    void end_piece() {
        if (std::exchange(in_pieces_, false)) {
            pg::Session session = scanning_session();
            others_->inspect_new(session);
        }
    }

    /// The runner announces a step before it asks for the step's first piece. That line waits until
    /// the hold has been opened or ended, or the step would seem to run on the wrong side of it.
    void defer_announcements(revision::RunOptions& run) {
        run.announce_step = [this](const std::string& line) {
            announce_step();
            unannounced_ = line;
        };
        run.reporter = Reporter([this](const std::string& line) {
            announce_step();
            say(line);
        });
    }

    void announce_step() {
        if (!unannounced_.empty()) {
            say(std::exchange(unannounced_, {}));
        }
    }

    bool before_piece(const std::string& step, std::size_t statement) override {
        const bool served = arrange_hold(step, statement);
        announce_step();
        return served;
    }

    /// -> taps are served while this piece runs
    bool arrange_hold(const std::string& step, std::size_t statement) {
        if (traits_.is_online) {
            return !rules_.has_one_hold();
        }
        end_piece();
        needs_pause_ = needs_pause_ || std::ranges::contains(pausing_steps_, step);
        const HoldNeed need = rules_.for_piece(step, statement, needs_pause_);
        if (need == HoldNeed::none && !is_at_the_start()) {
            give_grants(change_.planned(), run_.connect);
        }
        set_hold(need);
        return need == HoldNeed::none;
    }

    void after_page(std::chrono::microseconds took) override { watch_.rest_after(took, run_.stop); }

    void before_last_pages() override {
        if (!traits_.is_online) {
            set_hold(HoldRules::held(needs_pause_));
        }
    }

    /// The backup, the steps and the checks.
    bool apply() {
        const bool from_the_start = is_at_the_start();
        if (!from_the_start) {
            watch_.resume();
        }
        {
            pg::Session session(run_.connect);
            pausing_steps_ = steps_that_pause(session, set_, change_.planned());
        }
        needs_pause_ = has_written_settling_tables();
        set_hold(rules_.for_backup(from_the_start, needs_pause_));
        ExternalWriteTracker others = track_external_writes(from_the_start);
        // A rollback needs the first one, and a dump for each resumed fill would only slow
        // settling.
        if (from_the_start || rules_.has_one_hold()) {
            take_backup(from_the_start);
        }
        std::optional<Error> failure;
        bool good = false;
        try {
            record_sql_notices(record_, run_, [&] { run_steps(others); });
            monitor_->verify();
            give_grants(change_.planned(), run_.connect);
            if (rules_.for_checks(needs_pause_) == HoldNeed::none) {
                set_hold(HoldNeed::none);
            }
            good = check();
        } catch (const Error& caught) {
            announce_step();
            failure = caught;
            if (hold_) {
                wait_for_server();
            }
        }
        note_rows(others);
        if (good) {
            set_hold(HoldNeed::none);
        } else {
            pause_or_serve(failure && failure->code() == "in_doubt");
        }
        if (failure) {
            throw Error(*failure);
        }
        return good;
    }

    /// What was there when the taps came back: a rollback compares with it.
    void note_rows(ExternalWriteTracker& others) {
        const Json columns = fold(record_).columns;
        if (columns.is_null()) {
            return;
        }
        try {
            pg::Session session = scanning_session();
            const pg::Transaction one_moment(
                session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"
            );
            const Fingerprint rows = others.inspect_all(session, columns.get<Columns>());
            record_.add(
                EventKind::left,
                {{"rows", rows},
                 {"prices", read_prices(run_.connect)},
                 {"snapshot", pg::snapshot_of(session)},
                 {"others_wrote", others.wrote()}}
            );
        } catch (const Error& error) {
            report_lines(fmt::format(
                "the rows' checksums couldn't be recorded: {}\n", strip_error_detail(error.what())
            ));
        }
    }

    /// A later run begins between two steps: nobody wants to go back there.
    bool is_at_the_start() {
        pg::Session session(run_.connect);
        return half_done_step(session).empty() &&
               backup::heads_of(session) == change_.planned().heads_text;
    }

    ExternalWriteTracker track_external_writes(bool from_the_start) {
        pg::Session session = scanning_session();
        const bool goes_on = !from_the_start && !change_.columns.is_null();
        ExternalWriteTracker others(
            change_.planned().writes,
            goes_on ? change_.columns.get<Columns>() : read_columns(session),
            goes_on ? record_.events() : std::vector<Event>{}
        );
        others.inspect(session);
        return others;
    }

    void take_backup(bool from_the_start) {
        say(from_the_start ? "taking the backup for a rollback"
                           : "taking a backup of the current state; a rollback uses the backup of "
                             "the first run");
        const backup::Store store(context_.backups);
        pg::Session session = scanning_session();
        const Columns columns = read_columns(session);
        const auto rows = from_the_start ? fingerprint(session, columns) : Fingerprint();
        const backup::Manifest made = backup::take(
            store, context_.work, {revision::who(), record_.id(), change_.planned().title}
        );
        const std::string unverified = from_the_start ? verify_backup(store, made) : "";
        record_.add(
            EventKind::backup,
            {{"backup", made.id},
             {"sha256", made.sha256},
             {"took_ms", made.took_ms},
             {"from_the_start", from_the_start},
             {"unverified", unverified.empty() ? Json() : Json(unverified)},
             {"columns", columns},
             {"rows", rows},
             {"prices", read_prices(run_.connect)},
             {"settling", watch_.baseline()},
             {"usual", watch_.usual()},
             {"directory", store.directory().string()}},
            // The files may have been committed only after the plan.
            has_recorded_revisions(record_) ? TextsByName() : with_revisions(change_.planned())
        );
        if (from_the_start) {
            offsite_copy_.emplace(store, context_.work, made.id);
        }
    }

    /// Returns why no copy could be made, or nothing if the backup is verified. The gates let a
    /// role that can't restore run a change whose downgrade is proven, so that stops no such run.
    std::string verify_backup(const backup::Store& store, const backup::Manifest& made) {
        say("verifying the backup for a rollback");
        std::optional<backup::TrialPlace> server;
        try {
            server = context_.choose_trial_place();
            backup::verify(
                store, made, context_.work, *server, context_.restore_jobs, revision::who()
            );
            say("the backup is verified");
            return {};
        } catch (const Error& error) {
            if (error.code() == "stopped") {
                throw;
            }
            const bool lacks_room_or_rights =
                !server || error.kind() == ErrorKind::storage_full || error.code() == "disk_full" ||
                error.code() == "restore_needs" || error.code() == "scratch_database";
            if (lacks_room_or_rights && change_.rehearsal && change_.rehearsal->downgrade_proven) {
                std::string why = strip_error_detail(error.what());
                report_lines("warning: " + unverified_backup_text(why));
                return why;
            }
            throw Error(
                error.kind(),
                error.code(),
                fmt::format("the backup for a rollback couldn't be verified: {}", error.what()),
                server ? "no step has run; " + error.hint()
                       : "no step has run; check the scratch server (--scratch-url, scratch_url)",
                error.sqlstate()
            );
        }
    }

    /// Also called inside the steps, because the first one may create the table of settings.
    void record_mode(pg::Session& session) const {
        if (change_.planned().keeps_alembic) {
            revision::set_keeps_alembic(session, true);
        }
    }

    void record_progress(const revision::StatementProgress& progress, std::string& current) {
        if (progress.revision.id != current) {
            current = progress.revision.id;
            monitor_->record_step({{"id", current}, {"statements", progress.statements}});
        }
        if (!traits_.is_online && !progress.revision.upgrade.batches.empty() && !in_pieces_) {
            track_piece(progress);
        }
        monitor_->on_statement(progress);
    }

    void run_steps(ExternalWriteTracker& others) {
        revision::RunOptions run = run_;
        run.company = this;
        defer_announcements(run);
        run.stop = &monitor_->halt();
        others_ = &others;
        if (rules_.has_one_hold()) {
            set_hold(HoldRules::held(needs_pause_));
        }
        write_stamp(change_.planned(), set_, run_);
        {
            pg::Session session = scanning_session();
            others.inspect(session);
            record_mode(session);
            if (const auto schemas = rehearsed_schemas(record_); !schemas.empty()) {
                pg::Transaction transaction(session);
                revision::Ledger(session).bootstrap(set_.front().name);
                // They count only once the last step is done, so no kill can part them from it.
                catalog::store_recorded_schemas(session, schemas);
                transaction.commit();
            }
        }
        run.inside = [&](pg::Session& session, const std::string& step, bool done) {
            if (done) {
                record_mode(session);
            }
            if (hold_) {  // outside the hold it is a VALIDATE, which writes no rows
                others.inside(session, step, done);
            }
        };
        std::string current;
        run.progress = [&](const revision::StatementProgress& progress) {
            record_progress(progress, current);
        };
        // Under the runner's lock: nobody else's step has come between.
        run.gate = [&](const revision::AppliedHeads& heads, const auto&) {
            if (!steps_to_do(change_.planned(), set_, heads)) {
                refuse_other_plan(change_);
            }
        };
        LockLimit limit(change_.planned(), run);
        revision::Runner runner(set_, run);
        const revision::RunReport report = [&] {
            const CancelOnStop cancel(run_.connect, runner.session().backend_pid(), *run.stop);
            const std::jthread watching = monitor_->beside_steps();
            return limit.upgrade(runner);
        }();
        announce_step();
        end_piece();
        Json steps = Json::array();
        for (const auto& step : report.steps) {
            steps.push_back({{"id", step.id}, {"ms", step.duration.count()}});
        }
        record_.add(EventKind::migrated, {{"steps", steps}, {"heads", report.heads}});
        // An adopted database says from now on what it is, in its backups too.
        static_cast<void>(access::set_environment(
            runner.session(), access::environment_of(runner.session()).environment
        ));
    }

    bool check() {
        const auto drift =
            drift_lines(drift_of(set_, change_.planned(), run_.connect, *context_.work.catalogs));
        auto asked = settings_.smoke;
        std::erase_if(asked, [this](const std::string& statement) {
            return std::ranges::contains(options_.despite, statement);
        });
        const auto smoke = smoke_failures(asked, run_.connect);
        const Verdict health = watch_.inspect();
        const bool sound = health.reaction < Reaction::ask;
        record_.add(
            EventKind::checked,
            {{"drift", drift},
             {"smoke", smoke},
             {"health", health.reasons},
             {"despite", options_.despite}}
        );
        if (drift.empty() && smoke.empty() && sound) {
            return true;
        }
        record_.add(
            EventKind::failed,
            {{"code", post_checks_code},
             {"message",
              "every step ran, but afterwards: " + (!drift.empty()   ? drift.front()
                                                    : !smoke.empty() ? smoke.front()
                                                                     : health.reasons.front())}}
        );
        return false;
    }

    void fail(const Error& error) {
        record_.add(
            EventKind::failed,
            {{"code", error.code()},
             {"sqlstate", error.sqlstate()},
             {"message", strip_error_detail(error.what())},
             {"hint", strip_error_detail(error.hint())}}
        );
        context_.report_error(error);
        notify_failure(strip_error_detail(error.what()));
    }

    void notify_failure(const std::string& message) {
        notify(context_.settings, record_, "failed", message);
        if (needs_pause_ && is_settling_paused(run_.connect).value_or(true)) {
            notify(context_.settings, record_, "paused");
        }
    }

    const ChangeContext& context_;
    const MigrateOptions& options_;
    Record& record_;
    const LineageSet& set_;
    Change change_;
    const PlannedSettings& settings_;  ///< as they were approved
    revision::RunOptions run_;
    ChangeWatch watch_;
    ChangeTraits traits_ = traits_of(change_.planned());
    HoldRules rules_{change_.planned(), options_.hold_all};
    std::unique_ptr<RunMonitor> monitor_;     ///< null if it failed to start
    ExternalWriteTracker* others_ = nullptr;  ///< while the steps run
    bool in_pieces_ = false;
    std::string unannounced_;                 ///< see defer_announcements()
    std::vector<std::string> pausing_steps_;  ///< see steps_that_pause()
    bool needs_pause_ = false;                ///< one of those steps has begun
    /// Outlives the hold, because its destructor waits for the upload.
    std::optional<backup::BackgroundCopy> offsite_copy_;
    std::optional<ChangeHold> hold_;
};

}  // namespace

bool migrate(
    const ChangeContext& context,
    const MigrateOptions& options,
    Record& record,
    const LineageSet& set
) {
    return Migration(context, options, record, set).go();
}

}  // namespace tapline::change
