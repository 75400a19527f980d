#include "central/ingest/settle/lanes.hpp"

#include <algorithm>
#include <exception>
#include <expected>
#include <functional>
#include <utility>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/overlap.hpp"
#include "central/ingest/settle/release.hpp"
#include "central/ingest/settle/rules_refresh.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::settle {

namespace {

constexpr std::chrono::seconds sample_interval{1};
constexpr std::string_view sample_limits_sql =
    "SET LOCAL synchronous_commit = off; SET LOCAL lock_timeout = '1s'; SET LOCAL "
    "statement_timeout = '5s'";
/// How often the slow lane looks for authorisations that no pour comes for. They must be shown
/// within a minute.
constexpr std::chrono::seconds idle_interval{55};
/// After a group has failed beside another, groups run one at a time for this long.
constexpr std::chrono::seconds overlap_pause{10};
constexpr std::size_t sample_slots = 200;
constexpr std::size_t max_sampled_revisions = 100;
constexpr std::size_t max_sample_bytes = 16 * 1024;

GroupOptions group_options(const SettleOptions& options, std::chrono::milliseconds lock_wait) {
    return {lock_wait, options.price_from_journal, options.taken, options.guess_uncertain};
}

void answer_all(const Jobs& jobs, const wire::Problem& problem) {
    for (const auto& job : jobs) {
        job->done(std::unexpected(problem));
    }
}

std::vector<const Prepared*> batches_of(const Jobs& jobs) {
    std::vector<const Prepared*> batches;
    batches.reserve(jobs.size());
    for (const auto& job : jobs) {
        batches.push_back(&job->batch);
    }
    return batches;
}

wire::Problem database_lost() {
    return problems::try_later(
        "unavailable",
        "central lost its database connection, or the database refused a statement; central's log "
        "says which"
    );
}

wire::Problem no_rules() {
    return problems::try_later(
        "unknown_schema",
        "central can't settle pours with the current schema of the bar's tables; central's log "
        "says why"
    );
}

wire::Problem busy() {
    return problems::try_later("busy", "another session has locked rows that this batch needs");
}

/// What went wrong, for one attempt; nullopt when the answers have been given.
std::optional<Fault> attempt(const std::function<void()>& work, const std::string& what) {
    try {
        work();
        return std::nullopt;
    } catch (const Error& error) {
        const auto fault = classify(error);
        if (fault != Fault::wait) {
            // A constraint may be new.
            bar::forget_rules();
        }
        const auto& state = error.sqlstate();
        spdlog::log(
            error.code() == overlap_conflict_code ? spdlog::level::info : spdlog::level::warn,
            "settle: {} failed: {}{}{}",
            what,
            state,
            state.empty() ? "" : " ",
            printable_message(error.what())
        );
        return fault;
    } catch (const std::exception& error) {
        // Out of memory or a mistake of ours: the session's state is unknown, so it goes.
        spdlog::error("settle: {} failed: {}", what, printable_message(error.what()));
        return Fault::session;
    }
}

}  // namespace

void Sampler::offer(pg::Session& session, const Prepared& prepared) {
    const auto& batch = prepared.batch;
    const auto now = clock_.now_mono();
    std::unique_lock lock(mutex_);
    const auto due = next_.find(batch.revision);
    if (due == next_.end() ? next_.size() >= max_sampled_revisions : now < due->second) {
        return;
    }
    next_[batch.revision] = now + sample_interval;
    lock.unlock();
    const auto raw = wire::encode_row(batch.rows.back());
    if (raw.size() > max_sample_bytes) {
        return;
    }
    // Any slot: two instances that write one at the same moment would wait for each other.
    const auto slot = std::hash<std::string>{}(raw) % sample_slots;
    const std::string literal = "\\x" + hex_of(raw);
    // A sample is worth no wait, neither for a standby nor for a lock.
    pg::Transaction transaction(session, sample_limits_sql);
    session.exec(sql::keep_sample, batch.revision, static_cast<std::int64_t>(slot), literal);
    transaction.commit();
}

Jobs FastWork::take(std::deque<JobPtr>& queue) {
    return grouping_.take(queue);
}

std::optional<Fault> FastWork::run_group(pg::Session& session, const Jobs& jobs) {
    const bool may_overlap = options_.sessions != 1 && (is_backlog(jobs) || !turns_.empty());
    Ticket ticket(turns_, may_overlap ? Ticket::Mode::overlapping : Ticket::Mode::exclusive);
    Overlap overlap(ticket);
    GroupOptions options = group_options(options_, options_.group_lock_timeout);
    options.hooks = ticket.is_exclusive() ? nullptr : &overlap;
    const auto fault = attempt(
        [&] {
            auto outcomes = settle_group(session, batches_of(jobs), options);
            for (std::size_t i = 0; i < jobs.size(); ++i) {
                jobs[i]->done(std::move(outcomes[i]));
            }
        },
        "a group"
    );
    if (fault && ticket.has_overlapped()) {
        turns_.suspend_overlap(overlap_pause);
    }
    return fault;
}

bool FastWork::run(pg::Session& session, Jobs jobs) {
    const auto penalised =
        std::stable_partition(jobs.begin(), jobs.end(), [this](const JobPtr& job) {
            return !penalties_.has(job->batch.batch.journal_id);
        });
    std::for_each(penalised, jobs.end(), [this](JobPtr& job) { to_slow_lane_(std::move(job)); });
    jobs.erase(penalised, jobs.end());
    if (jobs.empty()) {
        return true;
    }
    const auto fault = run_group(session, jobs);
    if (!fault) {
        const auto sampled = [&] { sampler_.offer(session, jobs.back()->batch); };
        return attempt(sampled, "a sample") != Fault::session;
    }
    if (*fault == Fault::session) {
        answer_all(jobs, database_lost());
        return false;
    }
    if (*fault == Fault::schema) {
        answer_all(jobs, no_rules());
        return true;
    }
    return run_each(session, std::move(jobs));
}

bool FastWork::run_each(pg::Session& session, Jobs jobs) {
    // No journal may be blamed for the locks of another group.
    const Ticket ticket(turns_, Ticket::Mode::exclusive);
    const GroupOptions options = group_options(options_, retry_lock_timeout);
    for (std::size_t i = 0; i < jobs.size(); ++i) {
        auto& job = jobs[i];
        const auto fault = attempt(
            [&] { job->done(settle_group(session, {&job->batch}, options).front()); },
            "journal " + job->batch.batch.journal_id
        );
        if (!fault) {
            continue;
        }
        if (*fault == Fault::session) {
            jobs.erase(jobs.begin(), jobs.begin() + static_cast<std::ptrdiff_t>(i));
            answer_all(jobs, database_lost());
            return false;
        }
        if (*fault == Fault::schema) {
            job->done(std::unexpected(no_rules()));
            continue;
        }
        penalties_.add(job->batch.batch.journal_id);
        job->row_by_row = *fault == Fault::row;
        to_slow_lane_(std::move(job));
    }
    return true;
}

Jobs SlowWork::take(std::deque<JobPtr>& queue) {
    Jobs taken;
    taken.push_back(std::move(queue.front()));
    queue.pop_front();
    return taken;
}

bool SlowWork::run(pg::Session& session, Jobs jobs) {
    auto& job = *jobs.front();
    const auto what = "journal " + job.batch.batch.journal_id;
    const GroupOptions options = group_options(options_, options_.slow_lock_timeout);
    std::optional<Fault> fault = Fault::row;
    if (!job.row_by_row) {
        fault =
            attempt([&] { job.done(settle_group(session, {&job.batch}, options).front()); }, what);
    }
    if (fault == Fault::row) {
        fault = attempt([&] { job.done(settle_one_by_one(session, job.batch, options)); }, what);
    }
    if (!fault) {
        return true;
    }
    if (*fault == Fault::schema) {
        job.done(std::unexpected(no_rules()));
        return true;
    }
    job.done(std::unexpected(*fault == Fault::session ? database_lost() : busy()));
    return *fault != Fault::session;
}

bool SlowWork::idle(pg::Session& session) {
    if (!session.is_alive() ||
        attempt([&] { refresh_rules(session); }, "reading the rules") == Fault::session) {
        return false;
    }
    const auto now = clock_.now_mono();
    if (now - looked_at_ < idle_interval) {
        return true;
    }
    looked_at_ = now;
    const GroupOptions options{options_.slow_lock_timeout};
    const auto fault =
        attempt([&] { release_idle_taps(session, options); }, "looking for idle authorisations");
    if (fault == Fault::session || !options_.idle_work) {
        return fault != Fault::session;
    }
    return attempt([&] { options_.idle_work(session); }, "looking for interrupted pours") !=
           Fault::session;
}

}  // namespace tapline::settle
