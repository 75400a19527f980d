#include "agent/journal/schema/stepped.hpp"

#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/schema/slice.hpp"
#include "agent/journal/schema/sql/totals.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/revision/digest.hpp"
#include "common/system/test_hook.hpp"
#include "common/version.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_next_rows =
    "SELECT rowid FROM pours WHERE rowid > ?1 ORDER BY rowid LIMIT ?2";
constexpr std::string_view sql_through = "UPDATE tapline_step SET through = ?1";
constexpr std::string_view sql_swapped = "UPDATE tapline_step SET swapped = 1";
constexpr std::string_view sql_changed = "SELECT row FROM tapline_step_changed LIMIT ?1";
constexpr std::string_view sql_copied_again = "DELETE FROM tapline_step_changed WHERE row = ?1";
constexpr std::string_view sql_pour_exists = "SELECT count(*) FROM pours WHERE rowid = ?1";
/// Rows that wait to be copied again are compared with nothing.
constexpr std::string_view which_copied =
    " WHERE rowid <= (SELECT s.through FROM tapline_step AS s) AND rowid NOT IN (SELECT c.row FROM "
    "tapline_step_changed AS c)";
/// All rows would take seconds on a Pi; those up to `through` were counted before.
constexpr std::string_view sql_tail_differs =
    "SELECT (SELECT count(*) FROM pours WHERE rowid > ?1) <> (SELECT count(*) FROM "
    "tapline_step_pours WHERE rowid > ?1)";
constexpr std::string_view sql_top = "SELECT COALESCE(max(rowid), 0) FROM tapline_step_pours";
constexpr std::string_view sql_rowids_serve =
    "SELECT COALESCE((SELECT min(rowid) FROM pours) >= 1 AND (SELECT max(rowid) FROM pours) <= "
    "9007199254740992, 1)";
constexpr std::string_view sql_left_serves =
    "SELECT NOT EXISTS (SELECT 1 FROM pours AS o WHERE o.rowid <= (SELECT max(l.seq) FROM "
    "tapline_left AS l) AND NOT EXISTS (SELECT 1 FROM tapline_left AS l WHERE l.client_tx_id = "
    "o.client_tx_id) AND NOT EXISTS (SELECT 1 FROM tapline_left AS l WHERE l.seq = o.rowid AND "
    "l.client_tx_id IS NULL AND o.client_tx_id IS NULL)) AND COALESCE((SELECT max(o.rowid) FROM "
    "pours AS o), 0) >= COALESCE((SELECT max(l.seq) FROM tapline_left AS l), 0)";

/// What the last step may find still to copy; more of it is copied before.
constexpr std::int64_t rest_rows = 100;
constexpr int max_catch_ups = 200;

/// Equal for a run that may go on where another one was cut.
std::string job_of(const Run& run, const Work& work, const Slicer& slicer) {
    std::string job = fmt::format("{} {} {}", version, work.label, work.found);
    for (const auto& step : work.plan.steps) {
        job += fmt::format(" {} {}", step.id, revision::digest(run.lineage.at(step.id)));
    }
    for (const auto& shadow : slicer.shadows()) {
        job += " " + shadow;
    }
    return job;
}

class Stepped {
  public:
    Stepped(Database& database, const MigrateOptions& options, const ShadowWork& work)
        : database_(database),
          options_(options),
          work_(work),
          limits_(*options.steps),
          schema_(work.schema),
          pace_(database, limits_) {}

    void prepare();
    void fill();
    void catch_up();
    void swap();

    [[nodiscard]] const Pace& pace() const noexcept { return pace_; }

  private:
    [[nodiscard]] std::vector<std::int64_t> next_rows(std::int64_t limit) const;
    std::int64_t copy_changed(std::int64_t limit);
    void copy_rest();
    void check_same();
    void check_schema();

    Database& database_;
    const MigrateOptions& options_;
    const ShadowWork& work_;
    StepLimits limits_;
    std::int64_t schema_;
    Pace pace_;
    std::int64_t through_ = before_all_rows;
};

std::vector<std::int64_t> Stepped::next_rows(std::int64_t limit) const {
    return all_integers(database_.prepare(sql_next_rows).bind(1, through_).bind(2, limit));
}

void Stepped::check_schema() {
    if (schema_cookie(database_) != schema_) {
        rows_moved(database_, "somebody changed the schema meanwhile");
    }
}

void Stepped::prepare() {
    const auto& job = work_.job;
    const auto state = step_state(database_);
    if (state && state->job == job && state->schema == schema_ && !state->swapped) {
        through_ = state->through;
        return;
    }
    if (has_step_leftovers(database_)) {
        discard_steps(database_, limits_);
        schema_ = schema_cookie(database_);
    }
    Transaction transaction(database_);
    check_schema();
    begin_steps(database_, job, work_.shadows);
    schema_ = schema_cookie(database_);
    transaction.commit();
    test_stop_at("steps.begin");
}

void Stepped::fill() {
    tell(options_, "in steps: copy");
    pace_.run([&](std::int64_t limit) {
        const auto rows = next_rows(limit);
        if (rows.empty()) {
            return false;
        }
        const auto put = work_.take(rows);
        Transaction transaction(database_);
        put();
        database_.prepare(sql_through).bind(1, rows.back()).run();
        transaction.commit();
        through_ = rows.back();
        test_stop_at("steps.fill");
        return static_cast<std::int64_t>(rows.size()) == limit;
    });
}

/// In the caller's transaction: nothing changes between the reading and the writing.
std::int64_t Stepped::copy_changed(std::int64_t limit) {
    const auto rows = all_integers(database_.prepare(sql_changed).bind(1, limit));
    if (rows.empty()) {
        return 0;
    }
    auto exists = database_.prepare(sql_pour_exists);
    auto settled = database_.prepare(sql_copied_again);
    std::vector<std::int64_t> copied;
    for (const auto row : rows) {
        if (row <= through_ && first_integer(exists.bind(1, row)) != 0) {
            copied.push_back(row);
        }
        settled.bind(1, row).run();
    }
    const auto put = work_.take(copied);
    work_.remove(rows);
    put();
    return static_cast<std::int64_t>(rows.size());
}

void Stepped::catch_up() {
    tell(options_, "in steps: catch up");
    int rounds = 0;
    pace_.run([&](std::int64_t limit) {
        const auto share = std::min(limit, rest_rows);
        Transaction transaction(database_);
        const auto changed = copy_changed(share);
        transaction.commit();
        test_stop_at("steps.catch_up");
        return changed == share && ++rounds < max_catch_ups;
    });
}

void Stepped::check_same() {
    tell(options_, "in steps: compare");
    database_.exec("BEGIN");
    const auto before = read_totals(database_, pours_table.name, which_copied);
    const auto after = read_totals(database_, pours_table.shadow, which_copied);
    database_.exec("ROLLBACK");
    if (!after.same_pours(before)) {
        throw Error(
            ErrorKind::bug,
            "rows_changed",
            fmt::format(
                "{}: {} rows became {} during the migration",
                database_.file().string(),
                before.rows,
                after.rows
            ),
            "The pours are unchanged. Run this again with --writer-stopped, and send "
            "`tapline-agent journal check --json` to the developers."
        );
    }
}

/// In the caller's transaction: what came or changed since the last slice.
void Stepped::copy_rest() {
    for (std::int64_t copied = rest_rows; copied == rest_rows;) {
        copied = copy_changed(rest_rows);
    }
    const auto counted = through_;
    for (std::vector<std::int64_t> tail; !(tail = next_rows(rest_rows)).empty();
         through_ = tail.back()) {
        const auto put = work_.take(tail);
        put();
    }
    if (first_integer(database_.prepare(sql_tail_differs).bind(1, counted)) != 0) {
        rows_moved(database_, "rows were added or removed without being tracked");
    }
}

void Stepped::swap() {
    check_same();
    tell(options_, "in steps: swap");
    Transaction transaction(database_);
    database_.set_deadline(std::chrono::steady_clock::now() + limits_.swap_deadline);
    check_schema();
    copy_rest();
    drop_capture(database_);
    work_.swap();
    database_.exec(sql_swapped);
    test_stop_at("steps.swap");
    transaction.commit();
    database_.set_deadline(std::nullopt);
    test_stop_at("steps.swapped");
}

}  // namespace

MigrateResult copy_and_swap(
    Database& database, const MigrateOptions& options, const ShadowWork& work
) {
    Stepped stepped(database, options, work);
    stepped.prepare();
    stepped.fill();
    stepped.catch_up();
    stepped.swap();
    MigrateResult result;
    result.steps = stepped.pace().steps();
    result.longest_lock = stepped.pace().longest_checkpoint();
    return result;
}

bool can_go_in_steps(const Run& run, const std::function<Work(const Run&)>& planner) {
    if (!run.options.steps || !has_table(run.database, pours_table.name)) {
        return false;
    }
    const auto work = planner(run);
    if (!rebuilds_pours(run, work) || run.database.integer(sql_rowids_serve) == 0) {
        return false;
    }
    return work.direction == revision::Direction::downgrade ||
           !has_table(run.database, left_table.name) || run.database.integer(sql_left_serves) != 0;
}

MigrateResult run_in_steps(const Run& run, const std::function<Work(const Run&)>& planner) {
    auto& database = run.database;
    const auto schema = schema_cookie(database);
    auto work = planner(run);
    work.begun = std::chrono::steady_clock::now();
    MigrateResult result{
        work.found,
        work.found,
        read_totals(database).per_status,
        read_extras(database, work.found),
        !work.plan.steps.empty()};
    if (work.plan.steps.empty()) {
        return result;
    }
    const Slicer slicer(run, work);
    const ShadowWork shadow{
        .job = job_of(run, work, slicer),
        .schema = schema,
        .shadows = slicer.shadows(),
        .take = [&](const ShadowWork::RowIds& rows) -> std::function<void()> {
            return [&slicer, slice = std::make_shared<Database>(slicer.take(rows))] {
                slicer.put(*slice);
            };
        },
        .remove = [&](const ShadowWork::RowIds& rows) { slicer.remove(rows); },
        .swap =
            [&] {
                set_aside(database, result.kept);
                work.max_seq = database.integer(sql_top);
                slicer.swap([&] { result.current = run_plan(run, work); });
                ensure_identity_after(run, work);
                put_back(database, result.kept);
            }};
    const auto copied = copy_and_swap(database, run.options, shadow);
    result.steps = copied.steps;
    result.longest_lock = copied.longest_lock;
    return result;
}

}  // namespace tapline::journal
