#include "central/ops/change/gates.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/change/planning.hpp"
#include "central/ops/change/restore_gate.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/replay.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/uncommitted.hpp"
#include "central/schema/rekey/conversion.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/half_done.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/text_table.hpp"

namespace tapline::change {

namespace {

// $1 tables as lint names them. Such a vacuum doesn't give way to a statement that waits for its
// lock (PostgreSQL 15, 25.1.6). "Soon" is the last 5 % of the limit, a million at most.
constexpr std::string_view wraparound_sql = R"sql(
SELECT DISTINCT c.oid::regclass::text, worker.pid, ages.age, ages.most
FROM pg_class root JOIN pg_namespace n ON n.oid = root.relnamespace
CROSS JOIN LATERAL (SELECT root.oid AS relid UNION SELECT relid FROM pg_partition_tree(root.oid)) AS part
JOIN pg_class c ON c.oid = part.relid AND c.relkind IN ('r', 'm')
CROSS JOIN LATERAL (
    SELECT age, most FROM (VALUES ('autovacuum_freeze_max_age', age(c.relfrozenxid)),
        ('autovacuum_multixact_freeze_max_age', mxid_age(c.relminmxid))) AS kind (setting, age),
    least(current_setting(setting)::bigint,
        (SELECT option_value::numeric::bigint FROM pg_options_to_table(c.reloptions) WHERE option_name = setting)) AS most
    ORDER BY most - age LIMIT 1) AS ages
LEFT JOIN LATERAL (
    SELECT a.pid FROM pg_locks l JOIN pg_stat_activity a USING (pid)
    WHERE l.relation = c.oid AND l.granted AND a.datname = current_database()
        AND a.backend_type = 'autovacuum worker' AND a.query LIKE '%to prevent wraparound%' LIMIT 1) AS worker ON true
WHERE (n.nspname || '.' || root.relname = ANY($1::text[])
    OR root.relname = ANY($1::text[]) AND (n.nspname = 'public' OR pg_table_is_visible(root.oid)))
    AND (worker.pid IS NOT NULL OR ages.most - ages.age < least(ages.most / 20, 1000000))
ORDER BY 1
)sql";

using std::chrono::hours;

constexpr std::size_t shown_tables = 3;

std::string few(const std::vector<std::string>& lines) {
    return first_few(lines, shown_tables, "; ");
}

hours age_of_backup(const std::string& id) {
    const auto begun = backup::begun_at(id);
    return begun ? std::chrono::duration_cast<hours>(system_clock().now_utc() - *begun)
                 : hours::max();
}

bool is_planned_under_lock_limit(const Plan& plan, const lint::Finding& finding) {
    return std::ranges::any_of(plan.findings, [&finding](const PlannedFinding& planned) {
        return !planned.limited_step.empty() && planned.file == finding.file &&
               lint::parse_hazard(planned.hazard) == finding.hazard;
    });
}

void add_tables_that_vacuum_blocks(const preflight::DryRunStep& step, pg::ArrayBuilder& tables) {
    for (const preflight::DryRunStatement& statement : step.statements) {
        for (const preflight::TableLock& held : statement.locks) {
            if (held.lock >= lint::Lock::share_update_exclusive) {
                tables.text(std::string_view(held.table));
            }
        }
    }
}

/// The open gate, or the same gate closed if the attempt is refused.
template <typename Check>
Gate unless_refused(const Gate& passed, const Check& attempt) {
    try {
        attempt();
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::refused) {
            throw;
        }
        return {passed.name, false, printable_message(error.what()), error.hint()};
    }
    return passed;
}

class GateEvaluator {
  public:
    explicit GateEvaluator(const GateInput& input)
        : input_(input),
          plan_(input.change.planned()),
          settings_(input.context.settings),
          backups_(input.context.backups),
          session_(input.context.connect),
          heads_(heads_now(input.set, input.context.connect)),
          half_done_(half_done_step(session_)) {}

    [[nodiscard]] std::vector<Gate> all() {
        return {
            environment(),
            database(),
            files_gate(plan_.files),
            plan(),
            window(),
            roles(),
            rehearsal(),
            growth(),
            backup(),
            lint(),
            drift(),
            fleet(),
            room(),
            sessions(),
            contacts(),
            vacuum()};
    }

    [[nodiscard]] std::vector<Gate> of_revisions() { return {rehearsal(), lint(), drift()}; }

  private:
    /// The plan was made for what the database was then.
    Gate environment() {
        const auto found = access::to_string(access::environment_of(session_).environment);
        const bool same = found == plan_.environment;
        return {
            "environment",
            same,
            std::string(found),
            "the environment has changed since the change was planned; plan again"};
    }

    Gate database() {
        const DatabaseIdentity found = identify(session_);
        const bool same = found.name == plan_.database && found.cluster == plan_.cluster;
        const bool named =
            input_.context.named_by == "DATABASE_URL" || input_.context.is_service_database;
        return {
            "database",
            same && named,
            fmt::format(
                "{} on server {}, selected by {}",
                found.name,
                found.cluster,
                input_.context.named_by
            ),
            !same ? fmt::format(
                        "set DATABASE_URL to {} on server {}; if this database replaces it, run "
                        "`change transfer`",
                        plan_.database,
                        plan_.cluster
                    )
                  : "leave out --database-url and the POSTGRES_* variables to use the database "
                    "that `setup` stored, or name it in DATABASE_URL, which `sudo -E` passes on"};
    }

    [[nodiscard]] const char* how_to_finish_rollback(const std::string& step) const {
        const bool own = std::ranges::count(plan_.steps, step, &PlannedStep::id) > 0;
        if (!own && rekey::read_step_name(step)) {
            return "finish that phase first: `change list` shows the change that failed, and "
                   "`change status` with its id prints the command";
        }
        return traits_of(plan_).half_done_advice;
    }

    Gate plan() {
        for (const auto& part : input_.set) {
            const auto half = revision::HalfDoneLedger(session_).find(part.name, half_done_);
            if (half && half->direction == revision::Direction::downgrade) {
                return {
                    "plan",
                    false,
                    fmt::format("the rollback of {} is half done", half->id),
                    how_to_finish_rollback(half->id)};
            }
        }
        if (!begun("plan") && has_alembic_moved(session_, plan_)) {
            return {
                "plan",
                false,
                "the bar's Alembic has migrated the database since the change was planned",
                input_.change.state < State::running ? "abandon the change and plan it again"
                                                     : "run `change recover` and plan again"};
        }
        const auto left = steps_to_do(plan_, input_.set, stamped_heads());
        const bool same = digest_of(plan_) == plan_.digest && left.has_value();
        if (!same && digest_of(plan_) == plan_.digest &&
            steps_to_do(plan_, input_.set, stamped_heads(), NewerFiles::left_out)) {
            return {
                "plan",
                false,
                "the change lacks revision files that were added after it was planned",
                "check out the commit that was planned, or remove the newer files and commit; you "
                "can add them again when this change is over"};
        }
        return {
            "plan",
            same,
            same ? fmt::format("steps left: {} of {}", left->size(), plan_.steps.size())
                 : "the files or the database have changed since the change was planned",
            input_.change.state < State::running
                ? "abandon the change and plan it again: a change runs only exactly as planned"
                : "restore the planned files, or run `change undo` and plan again. `change apply` "
                  "continues with a corrected file, if only SQL that hasn't run differs"};
    }

    /// What was measured before its first step isn't asked again of a run that goes on.
    [[nodiscard]] std::optional<Gate> begun(const char* name) const {
        const bool untouched =
            half_done_.empty() && (heads_ == plan_.begins_at || heads_ == plan_.rows_before);
        return untouched
                   ? std::nullopt
                   : std::optional(Gate{
                         name, true, "not checked again, because the change has started", ""});
    }

    Gate window() {
        if (const auto on = begun("window")) {
            return *on;
        }
        const std::string& from = plan_.window.from;
        const std::string& until = plan_.window.until;
        return {
            "window",
            is_window_open(session_, plan_.window),
            from.empty() && until.empty()
                ? "no window was planned, so any time is allowed"
                : fmt::format(
                      "{} to {}", from.empty() ? "now" : from, until.empty() ? "any time" : until
                  ),
            "wait for the window, or plan again with another window"};
    }

    Gate roles() {
        const auto missing = input_.change.missing_roles();
        const auto& people = input_.change.people;
        std::vector<std::string> holders;
        holders.reserve(people.size());
        for (const auto& [role, person] : people) {
            holders.push_back(role + " " + person.who);
        }
        const std::string named = joined(holders);
        if (missing.empty() && is_own_upgrade(plan_)) {
            return {"roles", true, named, ""};
        }
        if (missing.empty() && !settings_.one_person &&
            person_of(people.at("author").who) == person_of(people.at("reviewer").who)) {
            return {
                "roles",
                false,
                named + ": nobody reviews their own plan",
                fmt::format(
                    "another person must run `change approve {} --as reviewer`", input_.change.id
                )};
        }
        const auto wanted = static_cast<std::size_t>(settings_.people);
        if (missing.empty() && input_.change.persons() < wanted) {
            return {
                "roles",
                false,
                fmt::format(
                    "{}. These roles are held by {}, but the setting `people` requires {}",
                    named,
                    counted(input_.change.persons(), "person", "people"),
                    wanted
                ),
                fmt::format(
                    "another person must run `change approve {} --as operator`", input_.change.id
                )};
        }
        return {
            "roles",
            missing.empty(),
            named,
            fmt::format("run `change approve {} --as {}`", input_.change.id, joined(missing, "|"))};
    }

    Gate rehearsal() {
        if (const auto on = begun("rehearsal")) {
            return *on;
        }
        const Change& change = input_.change;
        if (!change.rehearsal_failure.empty()) {
            return {
                "rehearsal",
                false,
                "the last rehearsal failed: " + change.rehearsal_failure,
                fmt::format("`change status {}` shows what to do", change.id)};
        }
        if (!change.rehearsal) {
            return {
                "rehearsal",
                false,
                "no rehearsal has passed",
                "run `change rehearse " + change.id + "`"};
        }
        if (plan_.lock_limit_ms > 0 &&
            age_of_backup(change.rehearsal->backup) >= hours(settings_.backup_age_h)) {
            return {
                "rehearsal",
                false,
                fmt::format(
                    "its locks were measured on a backup older than {} h", settings_.backup_age_h
                ),
                "take a backup and rehearse again"};
        }
        const pg::Result age = session_.query(
            "SELECT extract(epoch FROM now() - $1::timestamptz)::bigint / 3600", change.rehearsed_at
        );
        const bool young = age[0].integer(0) < settings_.rehearsal_age_h;
        const bool same = change.rehearsal->plan == plan_.digest &&
                          change.rehearsal->steps.size() == plan_.steps.size();
        return {
            "rehearsal",
            young && same,
            fmt::format(
                "passed {} h ago on backup {}; steps: {}",
                age[0].integer(0),
                change.rehearsal->backup,
                change.rehearsal->steps.size()
            ),
            "run `change rehearse " + change.id + "` again"};
    }

    /// Minutes on yesterday's rows can be hours on today's.
    Gate growth() {
        if (const auto on = begun("growth")) {
            return *on;
        }
        if (!input_.change.rehearsal) {
            return {"growth", false, "there is no rehearsal to compare with", "rehearse first"};
        }
        constexpr std::int64_t small = 10'000;
        std::vector<std::string> grown;
        const pg::Result rows = session_.query(
            "SELECT format('%I.%I', schemaname, relname), n_live_tup FROM pg_stat_user_tables "
            "WHERE relid <> ALL ($1::oid[])",
            pg::read_exclusions(session_).relations
        );
        const auto& then = input_.change.rehearsal->rows;
        for (const pg::Row row : rows) {
            const auto before = then.find(std::string(row.text(0)));
            const std::int64_t known = before == then.end() ? 0 : before->second;
            const std::int64_t limit = known + known * settings_.growth_percent / 100 + small;
            if (row.integer(1) > limit) {
                grown.push_back(
                    fmt::format("{} grew from {} to {} rows", row.text(0), known, row.integer(1))
                );
            }
        }
        return {
            "growth",
            grown.empty(),
            grown.empty() ? fmt::format(
                                "no table grew by more than {} % since the rehearsal",
                                settings_.growth_percent
                            )
                          : few(grown),
            "take a backup and rehearse again"};
    }

    Gate backup() {
        // Its locks would stop the first ALTER TABLE, with taps on hold.
        const pg::Result dumps = session_.run(
            "SELECT FROM pg_stat_activity WHERE application_name = 'pg_dump' "
            "AND datname = current_database()"
        );
        if (!dumps.empty()) {
            return {"backup", false, "a backup is being taken now", "wait for it to finish"};
        }
        const auto found = backups_.newest_verified(plan_.cluster, plan_.database);
        const hours age = found ? age_of_backup(found->id) : hours::max();
        const bool young = age < hours(settings_.backup_age_h);
        const Gate gate{
            "backup",
            young,
            found ? fmt::format("{}, verified, {} h old", found->id, age.count())
                  : "there is no verified backup in " + printable(backups_.directory().string()),
            "run `tapline-central backup take`"};
        return young ? with_restore_needs(gate, input_, *found) : gate;
    }

    /// Where the steps begin. The version rows tell that only once the plan's stamp is written.
    [[nodiscard]] const revision::AppliedHeads& stamped_heads() const {
        return heads_ == plan_.rows_before ? plan_.begins_at : heads_;
    }

    Gate lint() {
        const auto& heads = stamped_heads();
        const auto steps = steps_to_do(plan_, input_.set, heads);
        const lint::Report report =
            steps ? preflight::upgrade_findings(input_.set, heads, *steps) : lint::Report{};
        std::vector<std::string> blocking;
        for (const lint::Finding& each : report.findings) {
            if (each.severity == lint::Severity::block &&
                !is_planned_under_lock_limit(plan_, each)) {
                blocking.push_back(fmt::format(
                    "{} line {}: {} ({})",
                    each.file,
                    each.line,
                    each.message,
                    lint::to_string(each.hazard)
                ));
            }
        }
        // The digest ignores `allow` lines, which are comments.
        if (blocking.empty() && is_blocked_by_lint(plan_) && heads == plan_.begins_at) {
            return {
                "lint",
                false,
                "an `allow` line was added after the change was planned, so nobody has approved it",
                "run `change abandon --reason WHY`, and plan again"};
        }
        if (blocking.empty() && plan_.lock_limit_ms > 0) {
            return lock_limit();
        }
        return {
            "lint",
            blocking.empty(),
            blocking.empty()
                ? fmt::format("{}, nothing blocks", counted(report.findings.size(), "note"))
                : few(blocking),
            "use the safe form that `lint REVISION --dir DIR` shows, or put `-- tapline: allow "
            "HAZARD: REASON` before the statement; then plan again"};
    }

    /// The gate `lint` for a plan whose blocking findings concern only locks.
    [[nodiscard]] Gate lock_limit() const {
        if (const auto on = begun("lint")) {
            return *on;
        }
        if (!input_.change.rehearsal) {
            return {"lint", false, "no rehearsal has measured the locks", "rehearse first"};
        }
        const auto violations = lock_limit_violations(plan_, *input_.change.rehearsal);
        return {
            "lint",
            violations.empty(),
            violations.empty()
                ? fmt::format(
                      "the rehearsal stayed below the lock limit of {} ms", plan_.lock_limit_ms
                  )
                : few(violations),
            "change that, or use the safe form that `lint REVISION --dir DIR` shows; then plan "
            "again"};
    }

    Gate drift() {
        const auto left = steps_to_do(plan_, input_.set, heads_);
        if (!begun("drift") || !left || left->empty()) {
            return compare_schema();
        }
        try {
            return compare_schema();
        } catch (const catalog::ReplayError&) {  // This state was too large to be recorded.
            return {"drift", true, "the schema is compared after the last step", ""};
        }
    }

    Gate compare_schema() {
        std::vector<catalog::Finding> found;
        if (!half_done_.empty()) {
            return {
                "drift",
                true,
                half_done_ + " is half done: the schema is compared after it finishes",
                ""};
        }
        const bool begun = std::any_of(heads_.begin(), heads_.end(), [](const auto& each) {
            return !each.empty();
        });
        // What isn't stamped yet was compared by the plan, and is once more by the stamp.
        if (begun && steps_to_do(plan_, input_.set, heads_)) {
            // The run's first act is to write down what the plan accepts.
            const bool untouched = heads_ == plan_.rows_before;
            found = drift_of(
                input_.set,
                plan_,
                input_.context.connect,
                *input_.context.work.catalogs,
                untouched ? Acceptance::planned : Acceptance::written
            );
        }
        return {
            "drift",
            found.empty(),
            found.empty() ? "the schema matches its revisions" : few(drift_lines(found)),
            "fix the schema (`check --sql`), or plan again with --accept "
            "'OBJECT=WHY' for each difference to keep" +
                (found.empty()
                     ? ""
                     : catalog::rule_advice(found) + catalog::exclusion_advice(session_))};
    }

    Gate fleet() {
        const auto steps = steps_to_do(plan_, input_.set, stamped_heads());
        return unless_refused({"fleet", true, "no journal blocks this change", ""}, [&] {
            if (steps) {
                revision::check_contracts(session_, input_.set, *steps);
            }
        });
    }

    /// The hold would end under the steps.
    Gate enough_time() {
        std::int64_t ms = 0;
        if (input_.change.rehearsal) {
            for (const TimedStep& step : input_.change.rehearsal->steps) {
                ms += input_.hold_all || !plan_.outside_hold.contains(step.id) ? step.ms : 0;
            }
        }
        const auto last = backups_.newest_verified(plan_.cluster, plan_.database);
        if (last && (input_.hold_all || !plan_.backup_outside_hold)) {
            ms += last->took_ms + last->restore_ms;
        }
        const std::int64_t wanted_s = ms * 3 / 2 / 1'000;
        const bool enough = wanted_s <= input_.hold.count();
        return {
            "room",
            enough,
            fmt::format(
                "the change needs about {} s with taps on hold, and the hold lasts {} s",
                wanted_s,
                input_.hold.count()
            ),
            fmt::format("allow more time with --hold {}", wanted_s / 60 + 1)};
    }

    Gate room() {
        if (!level::has(session_, level::Feature::holds)) {
            return {"room", true, no_holds_yet, ""};
        }
        const auto held = hold::current_reason(session_);
        if (held && held->owner.change_id != input_.change.id) {
            return {
                "room",
                false,
                "another hold is open: " + held->reason,
                "run `tapline-central hold close`"};
        }
        if (Gate time = enough_time(); !time.open) {
            return time;
        }
        std::vector<std::string> names;
        for (const hold::Keeper& each : hold::short_of_space(session_, input_.hold)) {
            names.push_back(each.controller);
        }
        return {
            "room",
            names.empty(),
            names.empty()
                ? fmt::format("every tap can keep its pours for {} min", input_.hold.count() / 60)
                : "these controllers would run out of space during the hold: " + few(names),
            "make room on those controllers, or choose a shorter --hold"};
    }

    Gate sessions() {
        Gate gate = sessions_gate(input_, session_, begun("sessions").has_value());
        if (!gate.open) {
            return gate;
        }
        // The role of the other writers is frozen only after the typed word, so it is tried here.
        return unless_refused(gate, [this] {
            if (!plan_.settings.freeze_role.empty()) {
                static_cast<void>(hold::plan_freeze(session_, plan_.settings.freeze_role));
            }
        });
    }

    Gate vacuum() {
        const auto steps = steps_to_do(plan_, input_.set, plan_.begins_at);
        const preflight::DryRun planned = preflight::dry_run(
            session_,
            input_.set,
            {plan_.begins_at, steps.value_or(std::vector<revision::PartStep>())}
        );
        pg::ArrayBuilder tables;
        for (const preflight::DryRunStep& step : planned.steps) {
            add_tables_that_vacuum_blocks(step, tables);
        }
        std::vector<std::string> found;
        std::vector<std::string> names;
        for (const pg::Row row : session_.query(wraparound_sql, tables)) {
            names.emplace_back(row.text(0));
            found.push_back(fmt::format(
                "an anti-wraparound vacuum {} {} (age {}, limit {})",
                row.is_null(1) ? "will soon lock" : fmt::format("in process {} locks", row.text(1)),
                row.text(0),
                row.text(2),
                row.text(3)
            ));
        }
        if (found.empty()) {
            return {
                "vacuum",
                true,
                "no anti-wraparound vacuum is due on the tables that the change locks",
                ""};
        }
        return {
            "vacuum",
            false,
            few(found),
            fmt::format(
                "run `VACUUM (FREEZE) {}` in psql first; pours are settled meanwhile", joined(names)
            )};
    }

    [[nodiscard]] Gate contacts() const {
        const bool there = !settings_.contacts.empty();
        return {
            "contacts",
            there || is_own_upgrade(plan_),
            there ? few(settings_.contacts) : "no contacts are configured",
            "run `sudo tapline-central settings set change.contacts 'name, number'`"};
    }

    const GateInput& input_;
    const Plan& plan_;
    const Settings& settings_;
    backup::Store backups_;
    pg::Session session_;
    revision::AppliedHeads heads_;
    std::string half_done_;
};

}  // namespace

Gate files_gate(const std::string& directory) {
    if (directory.empty()) {
        return {"files", true, "the built-in revisions", ""};
    }
    if (is_unpacked_copy(directory)) {
        return {"files", true, "the record's copy of the committed files", ""};
    }
    const preflight::Uncommitted found = preflight::uncommitted_files(directory);
    if (!found.unreadable.empty()) {
        return {
            "files",
            false,
            fmt::format("{}: {}", directory, found.unreadable),
            "keep the revisions in a git repository that its owner can read"};
    }
    const bool clean = found.files.empty();
    return {
        "files",
        clean,
        clean ? fmt::format("{} is committed", directory)
              : fmt::format("not committed in {}: {}", directory, few(found.files)),
        clean ? "" : "commit these files"};
}

std::vector<Gate> evaluate_gates(const GateInput& input) {
    std::vector<Gate> gates = GateEvaluator(input).all();
    for (Gate& gate : gates) {
        gate.how = gate.open ? "" : gate.how;
    }
    return gates;
}

std::vector<Gate> evaluate_revision_gates(const GateInput& input) {
    return GateEvaluator(input).of_revisions();
}

Json gates_json(const std::vector<Gate>& gates) {
    Json list = Json::array();
    for (const Gate& gate : gates) {
        list.push_back(
            {{"gate", gate.name},
             {"open", gate.open},
             {"measured", gate.measured},
             {"how", gate.how}}
        );
    }
    return list;
}

std::string gates_text(const std::vector<Gate>& gates) {
    const TextTable table({{"", 2}, {"", 12}, {}}, 2);
    std::string text;
    for (const Gate& gate : gates) {
        text += table.row(gate.open ? "ok" : "NO", gate.name, gate.measured);
        if (!gate.open) {
            text += table.row("", "", gate.how);
        }
    }
    return text;
}

}  // namespace tapline::change
