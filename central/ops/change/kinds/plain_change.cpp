#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/change_effects.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// Returns false if only the dropped data could be listed, and not what the statements alter.
bool list_downgrade_losses(const ChangeContext& context, const Plan& plan, Losses& losses) {
    const sql::StatementInfo effects = analyze_downgrades(plan);
    const bool writes_rows = !effects.writes.empty() || effects.may_write_anything;
    pg::Session session(context.connect);
    losses.resume_from(backup::heads_of(session));
    // One snapshot is enough to compare rows, but statements that rewrite them see newer ones too.
    const pg::Transaction never_committed(
        session,
        writes_rows ? "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
                    : "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"
    );
    const auto pause_settling = [&session] {
        session.run("SET LOCAL lock_timeout = '5s'");
        session.query("SELECT pg_advisory_xact_lock($1::bigint)", settle::sql::hold_lock_key);
    };
    if (writes_rows) {
        pause_settling();
        lock_writers_out(session, read_columns(session));
    }
    losses.check_before_step(session);
    // ROLLBACK doesn't undo setval().
    if (std::ranges::count(effects.calls, "setval", &sql::Name::name) > 0) {
        return false;
    }
    try {
        pause_settling();
        // Give way before PostgreSQL looks for a deadlock, which might end a till's transaction.
        session.run("SET LOCAL lock_timeout = '500ms'");
        revision::RunOptions run = context.run;
        run.discard_rows = true;
        const auto tried = try_downgrade(session, plan, 1, run, [&](const std::string& step) {
            losses.note_trial(session, step);
        });
        losses.evaluate_trial(session, tried.whole);
        return tried.whole || !writes_rows;
    } catch (const Error& error) {
        // lock_not_available and transaction_rollback
        if (error.sqlstate() != pg::sqlstate::lock_not_available &&
            !error.sqlstate().starts_with("40")) {
            throw;
        }
        return false;
    }
}

class PlainMonitor final : public RunMonitor {
  public:
    PlainMonitor(const ChangeContext& context, Record& record, ChangeWatch& watch)
        : context_(context), record_(record), watch_(watch) {}

    [[nodiscard]] const std::atomic<bool>& halt() const override { return *context_.run.stop; }

    void record_step(const Json& step) override { record_.add(EventKind::step, step); }

    void on_statement(const revision::StatementProgress& progress) override {
        if (hourly_.is_due()) {
            const auto place =
                fmt::format("{}, statement {}", progress.revision.id, progress.statement + 1);
            notify(context_.settings, record_, "progress", place);
        }
    }

    bool watch(std::chrono::seconds length) override {
        const Verdict seen = watch_.watch(length, context_.run.stop);
        if (seen.reaction < Reaction::ask) {
            return true;
        }
        record_.add(
            EventKind::failed,
            {{"code", seen.reaction > Reaction::ask ? "recover_now" : "decide"},
             {monitor_again_key, seen.reaction > Reaction::ask ? length.count() : 0},
             {"message",
              fmt::format(
                  "{}: {}",
                  seen.reaction > Reaction::ask ? "roll it back now" : "decide",
                  joined(seen.reasons, "; ")
              )}}
        );
        return false;
    }

  private:
    const ChangeContext& context_;
    Record& record_;
    ChangeWatch& watch_;
    Hourly hourly_;
};

class PlainChange final : public ChangeKind {
    [[nodiscard]] backup::TableSums rehearsal_sums(const pg::ConnectOptions& copy) const override {
        pg::Session session(copy);
        const pg::Transaction snapshot(
            session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY"
        );
        return read_bar_sums(session);
    }

    [[nodiscard]] std::unique_ptr<RunMonitor> monitor(
        const ChangeContext& context, Record& record, ChangeWatch& watch
    ) const override {
        return std::make_unique<PlainMonitor>(context, record, watch);
    }

    [[nodiscard]] std::vector<std::string> preview_downgrade(
        const ChangeContext& context, const DowngradeRequest& request
    ) const override {
        if (!list_downgrade_losses(context, request.change.planned(), request.losses)) {
            report_lines(
                "the downgrade couldn't be tried beforehand; it stops if it would lose more\n"
            );
        }
        return request.losses.unaccepted();
    }

    void downgrade(const ChangeContext& context, const DowngradeRequest& request) const override {
        roll_back_by_downgrade(
            context, request.hold, request.record, request.change, request.losses
        );
    }
};

}  // namespace

const ChangeKind& plain_change() {
    static const PlainChange kind;
    return kind;
}

}  // namespace tapline::change
