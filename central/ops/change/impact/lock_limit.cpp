#include "central/ops/change/impact/lock_limit.hpp"

#include <fmt/format.h>

#include "central/schema/lint/duration_hazards.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

// $1 is the remaining time and $2 the whole limit, in ms. Shorter timeouts of the revision stay.
// A wait for a lock ends first, because the runner retries after that.
constexpr std::string_view shorten_timeouts_sql = R"sql(
SELECT set_config(name, least(ms, nullif(1000 * extract(epoch FROM current_setting(name)::interval), 0))::bigint::text, true)
FROM (VALUES ('statement_timeout', $1::bigint), ('lock_timeout', ($1::bigint + 1) / 2),
    ('idle_in_transaction_session_timeout', $2::bigint)) AS timeouts (name, ms)
)sql";

}  // namespace

void place_under_lock_limit(const revision::Revision& step, std::int64_t limit_ms, Plan& plan) {
    if (limit_ms == 0) {
        return;
    }
    const lint::DurationHazards hazards(step.upgrade);
    for (PlannedFinding& finding : plan.findings) {
        const auto hazard = lint::parse_hazard(finding.hazard);
        if (hazard && finding.file == step.file && finding.severity == lint::Severity::block &&
            hazards.contains(*hazard, finding.line)) {
            finding.limited_step = step.id;
            plan.lock_limit_ms = limit_ms;
        }
    }
}

LockLimit::LockLimit(const Plan& plan, revision::RunOptions& run) : plan_(plan) {
    run.inside = [this,
                  next = run.inside](pg::Session& session, const std::string& step, bool done) {
        if (!done) {
            step_ = step;
            session_ = is_under_lock_limit(plan_, step) ? &session : nullptr;
            deadline_ =
                std::chrono::steady_clock::now() + std::chrono::milliseconds(plan_.lock_limit_ms);
            shorten_timeouts();
        }
        if (next) {
            next(session, step, done);
        }
    };
    run.progress = [this, next = run.progress](const revision::StatementProgress& progress) {
        if (next) {
            next(progress);
        }
        if (progress.revision.id != step_) {
            session_ = nullptr;
        }
        // Deferred triggers run after the last statement.
        if (!progress.executed || progress.statement + 1 == progress.statements) {
            shorten_timeouts();
        }
    };
}

void LockLimit::shorten_timeouts() const {
    if (session_ == nullptr) {
        return;
    }
    const std::int64_t remaining_ms =
        std::chrono::ceil<std::chrono::milliseconds>(deadline_ - std::chrono::steady_clock::now())
            .count();
    if (remaining_ms <= 0) {
        throw Error(ErrorKind::pg, "canceled", "the lock limit was reached", "");
    }
    session_->query(shorten_timeouts_sql, remaining_ms, plan_.lock_limit_ms);
}

revision::RunReport LockLimit::upgrade(revision::Runner& runner) const {
    try {
        return runner.upgrade(plan_.target);
    } catch (const Error& error) {
        if (session_ == nullptr || error.code() != "canceled" ||
            std::chrono::steady_clock::now() < deadline_) {
            throw;
        }
        throw Error(
            ErrorKind::refused,
            "lock_limit",
            fmt::format(
                "{} reached the lock limit of {} ms and was rolled back", step_, plan_.lock_limit_ms
            ),
            "try again at a quieter time; or run `change undo`, then raise lock_limit_ms in "
            "[change] or use the safe form that `lint` shows"
        );
    }
}

}  // namespace tapline::change
