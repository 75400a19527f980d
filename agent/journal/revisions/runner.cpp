#include "agent/journal/revisions/runner.hpp"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/revisions/batch_step.hpp"
#include "agent/journal/revisions/probe_input.hpp"
#include "agent/journal/revisions/shadow.hpp"
#include "agent/journal/revisions/silent_drops.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;
using Action = std::function<void()>;

/// A waiting tap tries the lock every 100 ms, so it gets its turn in this pause.
constexpr milliseconds retry_pause{200};
/// The search for a page's keys holds no lock, so it may take this many times as long as the page.
constexpr int search_time_factor = 300;

[[noreturn]] void refuse_slow(std::string_view subject, milliseconds limit) {
    throw Error(
        ErrorKind::refused,
        "revision_too_slow",
        fmt::format("{} takes longer than {} ms", subject, limit.count()),
        "Fill large tables in batch steps (`-- tapline: batch`), or stop the tap's program and "
        "apply the revision with --writer-stopped."
    );
}

[[noreturn]] void refuse_in_use(const std::string& column, bool dropped) {
    throw Error(
        ErrorKind::refused,
        "column_in_use",
        fmt::format(
            "the tap still writes the column {}, so its INSERT would fail", printable(column)
        ),
        dropped
            ? fmt::format(
                  "Install a tap program that doesn't write this column. A rollout continues by "
                  "itself after {} or more pours, or sooner if writer_statements has the new "
                  "INSERT.",
                  revision::pours_until_unused
              )
            : fmt::format("{} Or first install a program that writes neither name.", rename_advice)
    );
}

/// Whether the device has registered INSERTs, and no registered statement binds the column.
bool inserts_omit(const std::vector<WriterStatement>& registered, const std::string& column) {
    bool omitted = false;
    for (const auto& statement : registered) {
        if (statement.positional || std::ranges::contains(statement.columns, column)) {
            return false;
        }
        omitted =
            omitted || (!statement.shipped && statement.kind == WriterStatement::Kind::insert);
    }
    return omitted;
}

std::pair<std::int64_t, RowHash> count_and_hash(Database& database) {
    Rows rows(database);
    RowHash hash{};
    rows.read(
        database.integer("SELECT acked_through FROM tapline_journal"),
        rows.max_seq(),
        [&](RawPour&& pour) {
            hash = next_hash(hash, pour);
            return true;
        }
    );
    return {database.integer("SELECT count(*) FROM pours"), hash};
}

class Runner {
  public:
    enum class Target { copy, journal };

    Runner(Database& database, const RunContext& context, Target target);

    ~Runner() { database_.set_stop_condition(context_.options.cancelled); }

    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    void check_first();
    RunResult run(const std::set<std::size_t>& slow_groups);

  private:
    void throw_if_stopped() const;
    void sleep(milliseconds time) const;
    void retrying(const Action& action);
    void within(std::optional<milliseconds> limit, const Action& action);
    void transact(std::optional<milliseconds> limit, const Action& action);
    [[nodiscard]] StatementLimits limits();

    void check_removals(const StatementGroup& group);
    void guarded(const StatementGroup& group, const Action& change);
    void commit_group(const StatementGroup& group, std::optional<milliseconds> limit);
    [[nodiscard]] bool try_shadow(const StatementGroup& group);
    void migrate_group(const StatementGroup& group, bool slow);
    [[nodiscard]] bool run_page(BatchPages& pages, std::int64_t rows);
    void run_batch(const revision::BatchStep& step);
    void discard_leftovers();
    void test_hook(const char* phase) const;

    Database& database_;
    const RunContext& context_;
    const Migration& migration_;
    bool live_;
    steady_clock::time_point started_ = steady_clock::now();
    StepLimits steps_;
    std::optional<milliseconds> lock_limit_;
    std::int64_t pages_at_start_;
    std::int64_t page_bytes_;
    ProbeNames probes_;
    RunResult result_;
};

Runner::Runner(Database& database, const RunContext& context, Target target)
    : database_(database),
      context_(context),
      migration_(context.migration),
      live_(target == Target::journal),
      steps_(context.options.migrate.steps.value_or(StepLimits{})),
      pages_at_start_(database.integer("PRAGMA page_count")),
      page_bytes_(database.integer("PRAGMA page_size")) {
    // The other half is for the commit or rollback, and for the tap to notice it.
    if (const auto& deadline = context.options.migrate.deadline) {
        lock_limit_ = *deadline / 2;
    }
    steps_.swap_deadline /= 2;
    steps_.before_slice = [this] { throw_if_stopped(); };
    database_.set_stop_condition([this] {
        const auto& options = context_.options;
        return steady_clock::now() - started_ > options.time_limit ||
               (options.cancelled && options.cancelled());
    });
}

void Runner::throw_if_stopped() const {
    throw_if_cancelled(context_.options);
    if (steady_clock::now() - started_ > context_.options.time_limit) {
        refuse_slow("the revision", context_.options.time_limit);
    }
}

void Runner::sleep(milliseconds time) const {
    for (; time > milliseconds(0); time -= retry_pause) {
        throw_if_stopped();
        std::this_thread::sleep_for(std::min(time, retry_pause));
    }
}

void Runner::test_hook(const char* phase) const {
    if (live_) {
        test_stop_at(phase);
    }
}

/// One missed deadline may be due to the machine's load, so it doesn't fail a rollout yet.
void Runner::retrying(const Action& action) {
    std::optional<steady_clock::time_point> waiting_since;
    for (int failures = 0;; sleep(retry_pause)) {
        try {
            throw_if_stopped();
            action();
            return;
        } catch (const Error& error) {
            database_.set_deadline(std::nullopt);
            throw_if_stopped();
            bool again = error.kind() == ErrorKind::storage_busy && ++failures < migration_attempts;
            if (error.code() == "unacknowledged_values") {
                waiting_since = waiting_since.value_or(steady_clock::now());
                again = steady_clock::now() - *waiting_since < context_.options.ack_wait;
            }
            if (again) {
                continue;
            }
            if (error.code() == "deadline") {
                refuse_slow("one of its transactions", lock_limit_.value_or(steps_.swap_deadline));
            }
            throw;
        }
    }
}

/// After an error, retrying() clears the deadline.
void Runner::within(std::optional<milliseconds> limit, const Action& action) {
    if (limit) {
        database_.set_deadline(steady_clock::now() + *limit);
    }
    action();
    database_.set_deadline(std::nullopt);
}

void Runner::transact(std::optional<milliseconds> limit, const Action& action) {
    if (live_) {
        database_.wait_for_readers();
    }
    Transaction transaction(database_);
    within(limit, action);
    transaction.commit();
}

StatementLimits Runner::limits() {
    // The journal also grows by new pours and shadow tables, so only the copy shows the total.
    const auto pages = live_ ? database_.integer("PRAGMA page_count") : pages_at_start_;
    return {context_.acked(), 2 * pages + max_extra_growth_bytes / page_bytes_};
}

void Runner::check_removals(const StatementGroup& group) {
    const auto changes = trace_columns(database_, group);
    for (const auto& column : changes.dropped) {
        require_acknowledged(database_, column, context_.acked(), false);
        if (context_.keeps_defaults) {
            // In a downgrade, the default of a pour from before the upgrade isn't the tap's choice.
            const Seq after = std::max(context_.acked(), migration_.entry.first_seq - 1);
            require_acknowledged(database_, column, after, true);
        }
    }
    if (!context_.keeps_used_columns) {
        return;
    }
    for (const auto& column : columns_in_use(database_)) {
        // The newest pours still count, because the registered INSERT may be out of date.
        if (!changes.sources.contains(column) && (!inserts_omit(context_.registered, column) ||
                                                  columns_in_use(database_, 1).contains(column))) {
            refuse_in_use(column, changes.dropped.contains(column));
        }
    }
}

void Runner::check_first() {
    const auto& statements = migration_.section.statements;
    for (const auto& statement : statements) {
        check_statement(analyze_statement(statement.text));
    }
    const StatementGroup rest{migration_, migration_.next_statement, statements.size()};
    const auto changes = trace_columns(database_, rest);
    for (const auto& column : changes.superseded) {
        if (has_written_value(database_, column)) {
            throw Error(
                ErrorKind::refused,
                "column_exists",
                fmt::format("pours.{} has values, and its new name is taken", printable(column)),
                "Merge the two columns on this device, and drop the old one."
            );
        }
    }
    retrying([&] { check_removals(rest); });
}

/// Runs under the write lock, so no pour can come between the checks and the change.
void Runner::guarded(const StatementGroup& group, const Action& change) {
    if (migration_.kind == Migration::Kind::upgrade) {
        refuse_silenced_constraints(migration_.section, context_.registered);
    }
    check_removals(group);
    const auto used = columns_in_use(database_);
    change();
    note_unused(database_, used);
    require_probes(database_, sampled_input(database_, context_.registered), probes_);
}

void Runner::commit_group(const StatementGroup& group, std::optional<milliseconds> limit) {
    transact(limit, [&] {
        guarded(group, [&] {
            if (!run_group(database_, group, limits()).updated_columns.empty()) {
                result_.fills_without_batch = true;
            }
        });
        if (group.end < migration_.section.statements.size()) {
            save_progress(database_, migration_, group.end);
        } else {
            save_probes(database_, probes_);
            log_migration(
                database_,
                migration_,
                std::chrono::duration_cast<milliseconds>(steady_clock::now() - started_)
            );
        }
        test_hook("user_revision.commit");
    });
}

void Runner::discard_leftovers() {
    result_.longest_checkpoint =
        std::max(result_.longest_checkpoint, discard_steps(database_, steps_));
}

bool Runner::try_shadow(const StatementGroup& group) {
    if (!lock_limit_ || !context_.options.migrate.steps) {
        return false;
    }
    if (has_table(database_, pours_table.gone)) {
        discard_leftovers();
    }
    const auto run_statements = [&] { return run_group(database_, group, limits()); };
    std::optional<ShadowWork> work;
    {
        const Transaction rolled_back(database_);
        within(steps_.swap_deadline, [&] { work = plan_shadow(database_, group, run_statements); });
    }
    if (!work) {
        return false;
    }
    result_.slow_groups.insert(group.first);
    if (!live_) {
        commit_group(group, std::nullopt);
        return true;
    }
    const Action swap = work->swap;
    work->swap = [&] {
        guarded(group, swap);
        save_progress(database_, migration_, group.end);
    };
    auto options = context_.options.migrate;
    options.steps = steps_;
    const auto copied = copy_and_swap(database_, options, *work);
    result_.steps += copied.steps;
    result_.longest_checkpoint = std::max(result_.longest_checkpoint, copied.longest_lock);
    return true;
}

void Runner::migrate_group(const StatementGroup& group, bool slow) {
    const bool has_work = group.first < group.end;
    slow = slow || steps_.at_once || step_state(database_).has_value();
    bool swapped = false;
    retrying([&] {
        if (slow && has_work && try_shadow(group)) {
            swapped = live_;
            return;
        }
        if (slow && has_work && live_) {
            sleep(retry_pause);
        }
        discard_leftovers();
        try {
            commit_group(group, has_work ? lock_limit_ : steps_.swap_deadline);
        } catch (const Error& error) {
            slow = slow || error.code() == "deadline";
            throw;
        }
    });
    if (swapped) {
        // The revision stays unfinished until the old table is gone, so that the next attempt
        // removes that table after a kill.
        migrate_group({migration_, group.end, group.end}, false);
    }
}

bool Runner::run_page(BatchPages& pages, std::int64_t rows) {
    std::vector<Value> keys;
    std::int64_t divisor = 1;
    retrying([&] {
        rows = std::max<std::int64_t>(rows / std::exchange(divisor, 4), 1);
        within(steps_.swap_deadline * search_time_factor, [&] { keys = pages.next(rows); });
        transact(lock_limit_, [&] {
            const auto used = columns_in_use(database_);
            pages.run(keys, limits());
            note_unused(database_, used);
        });
    });
    ++result_.steps;
    test_hook("user_revision.page");
    return pages.advance(keys, rows);
}

void Runner::run_batch(const revision::BatchStep& step) {
    const auto& statement = migration_.section.statements[step.statement];
    auto page_limits = steps_;
    page_limits.max_rows = std::min<std::int64_t>(step.rows, steps_.max_rows);
    try {
        std::optional<BatchPages> pages;
        retrying([&] { pages.emplace(database_, step, statement.text); });
        if (!live_) {
            while (run_page(*pages, page_limits.max_rows)) {
            }
            return;
        }
        tell(context_.options.migrate, "batch step on " + step.table);
        Pace pace(database_, page_limits);
        pace.run([&](std::int64_t rows) {
            const bool more = run_page(*pages, rows);
            sleep(more ? step.pause - steps_.pause : milliseconds(0));
            return more;
        });
        result_.longest_checkpoint =
            std::max(result_.longest_checkpoint, pace.longest_checkpoint());
    } catch (const Error& error) {
        if (migration_.kind != Migration::Kind::undo || !is_sql_error(error)) {
            throw statement_error(database_, error, migration_, step.statement);
        }
    }
}

RunResult Runner::run(const std::set<std::size_t>& slow_groups) {
    if (live_) {
        database_.wait_for_readers();
    }
    retrying([&] {
        // A downgrade can't wait for slow probes, because it may remove the trigger that slows
        // them.
        const bool upgrades = migration_.kind == Migration::Kind::upgrade;
        const auto before = run_probes(
            database_, sampled_input(database_, context_.registered), lock_limit_ || !upgrades
        );
        if (upgrades) {
            require_finished(before);
        }
        probes_ = required_probes(before);
    });
    std::size_t next = migration_.next_statement;
    for (const auto& step : migration_.section.batches) {
        if (step.statement >= next) {
            migrate_group({migration_, next, step.statement}, slow_groups.contains(next));
            run_batch(step);
            next = step.statement + 1;
        }
    }
    migrate_group(
        {migration_, next, migration_.section.statements.size()}, slow_groups.contains(next)
    );
    return result_;
}

}  // namespace

void throw_if_cancelled(const UserMigrateOptions& options) {
    if (options.cancelled && options.cancelled()) {
        throw Error(
            ErrorKind::storage_busy,
            "cancelled",
            "the migration was interrupted",
            "The next attempt continues it."
        );
    }
}

void check_before_run(Database& journal, const RunContext& context) {
    Runner(journal, context, Runner::Target::journal).check_first();
}

RunResult run_on_copy(Database& copy, const RunContext& context) {
    const auto before = count_and_hash(copy);
    const auto growth_bytes = copy.integer("PRAGMA page_count") * copy.integer("PRAGMA page_size") +
                              max_extra_growth_bytes;
    // SQLite reports our limit and a full disk alike.
    const bool has_space =
        free_bytes_beside(copy.file()).value_or(2 * growth_bytes) >= 2 * growth_bytes;
    RunResult result;
    try {
        result = Runner(copy, context, Runner::Target::copy).run({});
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage_full || !has_space) {
            throw;
        }
        throw Error(
            ErrorKind::refused,
            "revision_too_large",
            fmt::format("it would make the journal more than {} MiB larger", growth_bytes >> 20U),
            "Store less data, or divide the work among several revisions."
        );
    }
    if (count_and_hash(copy) != before) {
        refuse_forbidden("changing or deleting pours");
    }
    return result;
}

RunResult run_on_journal(Database& journal, const RunContext& context, const RunResult& rehearsal) {
    return Runner(journal, context, Runner::Target::journal).run(rehearsal.slow_groups);
}

}  // namespace tapline::journal
