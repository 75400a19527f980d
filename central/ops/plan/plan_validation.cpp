#include "central/ops/plan/plan_validation.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/catalog/recognise.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"

namespace tapline::change {

using revision::AppliedHeads;
using revision::LineageSet;
using revision::PartStep;

namespace {

constexpr std::int64_t change_lock_key = revision::runner_lock_key + 1;

}  // namespace

std::string strip_error_detail(std::string_view text) {
    return printable(std::string(text.substr(0, text.find('\n'))));
}

DatabaseIdentity identify(pg::Session& session) {
    const pg::Result found =
        session.run("SELECT system_identifier, current_database() FROM pg_control_system()");
    return {std::string(found[0].text(0)), std::string(found[0].text(1))};
}

bool is_of_one_database(const Change& change, const Plan& plan) {
    return change.plan && change.plan->cluster == plan.cluster &&
           change.plan->database == plan.database;
}

std::vector<Change> changes_of_database(const std::filesystem::path& directory, const Plan& plan) {
    std::vector<Change> changes;
    for (const std::string& id : list_changes(directory)) {
        Change one = fold(id, Record(directory, id, {}, Record::Trust::any).events());
        if (is_of_one_database(one, plan)) {
            changes.push_back(std::move(one));
        }
    }
    return changes;
}

std::string default_change_id(const Connect& connect, const std::string& directory) {
    struct Newest {
        std::string id;
        bool over = true;
    };

    std::map<std::pair<std::string, std::string>, Newest> newest;
    Newest any;
    for (const std::string& id : list_changes(directory)) {
        const Record record(directory, id, {}, Record::Trust::any);
        const Change found = fold(record);
        const bool over = !found.plan || is_over(found.state);
        Newest of_none;
        Newest& of_database =
            !found.plan ? of_none : newest[{found.planned().cluster, found.planned().database}];
        for (Newest* one : {&of_database, &any}) {
            if (one->over || !over) {
                *one = {id, over};
            }
        }
    }
    if (newest.size() > 1) {
        try {
            pg::Session session(connect());
            const DatabaseIdentity here = identify(session);
            if (const auto found = newest.find({here.cluster, here.name}); found != newest.end()) {
                return found->second.id;
            }
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::unreachable) {
                throw;
            }
        }
    }
    return any.id;
}

bool has_table(pg::Session& session, const std::string& name) {
    return session.boolean("SELECT to_regclass($1) IS NOT NULL", name);
}

std::vector<std::string> tables_named_in(pg::Session& session, const std::string& statement) {
    constexpr std::string_view tables_sql = R"sql(
SELECT c.relname, format('%I.%I', n.nspname, c.relname) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p', 'f', 'v') AND n.nspname !~ '^(pg_|information_schema$|tapline$)'
)sql";
    std::vector<std::string> tables;
    for (const pg::Row table : session.run(tables_sql)) {
        if (sql::mentions(statement, {"", std::string(table.text(0))})) {
            tables.emplace_back(table.text(1));
        }
    }
    return tables;
}

void require_planned_database(pg::Session& session, const Plan& plan) {
    const DatabaseIdentity found = identify(session);
    if (found.name == plan.database && found.cluster == plan.cluster) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "other_database",
        fmt::format(
            "this is {} on server {}; the change was planned for {} on server {}",
            found.name,
            found.cluster,
            plan.database,
            plan.cluster
        ),
        "nothing was changed; set DATABASE_URL to the planned database. If this one replaces it, "
        "after "
        "pg_upgrade or a move, run `tapline-central change transfer` first"
    );
}

DatabaseLock::DatabaseLock(const pg::ConnectOptions& connect) : session_(connect) {
    if (!session_.boolean("SELECT pg_try_advisory_lock($1::bigint)", change_lock_key)) {
        throw Error(
            ErrorKind::refused,
            "change_busy",
            "another change is running on this database",
            "nothing was changed; wait for it to finish"
        );
    }
}

bool DatabaseLock::is_held(pg::Session& session) {
    pg::Transaction transaction(session);
    return !session.boolean("SELECT pg_try_advisory_xact_lock($1::bigint)", change_lock_key);
}

std::string half_done_step(pg::Session& session) {
    constexpr std::string_view step_sql =
        "SELECT coalesce(min(revision_id), '') FROM tapline.revision_progress";
    return level::has(session, level::Feature::revision_progress) ? session.text(step_sql)
                                                                  : std::string();
}

LineageSet planned_files(const Plan& plan) {
    revision::LineageOptions options;
    if (!plan.files.empty()) {
        options.directory = plan.files;
        options.need_files = true;
    }
    options.both = plan.both_lineages;
    if (plan.keeps_alembic ||
        ((plan.own_tables || plan.begins_at.size() == 1) && !options.directory)) {
        options.only = revision::LineageName::tapline;
    }
    return revision::load_lineages(options);
}

LineageSet files_to_run(const Plan& plan) {
    LineageSet set;
    try {
        set = planned_files(plan);
    } catch (const Error& error) {
        if (error.code() != "revision_directory") {
            throw;
        }
        throw revision::with_hint(
            error,
            "if the files are in another checkout, pass --revisions DIR, or to `change apply` "
            "--dir "
            "DIR"
        );
    }
    if (set.back().name != revision::LineageName::tapline || set.size() != plan.begins_at.size() ||
        steps_to_do(plan, set, plan.begins_at)) {
        return set;
    }
    revision::Lineage& ours = set.back().lineage;
    std::vector<std::string> ends = plan.begins_at.back();
    for (const PlannedStep& step : plan.steps) {
        if (step.lineage == revision::to_string(set.back().name)) {
            ends.push_back(step.id);
        }
    }
    std::erase_if(ends, [&](const std::string& id) { return ours.find(id) == nullptr; });
    std::vector<revision::Revision> known;
    revision::IdSet elsewhere;
    for (const std::string& id : ours.with_ancestors(ends)) {
        known.push_back(ours.at(id));
        for (std::string& need : ours.needs_elsewhere(id)) {
            elsewhere.insert(std::move(need));
        }
    }
    if (!known.empty()) {
        ours = revision::Lineage(std::move(known), elsewhere);
    }
    return set;
}

std::vector<PlannedStep> step_keys(const LineageSet& set, const std::vector<PartStep>& steps) {
    std::vector<PlannedStep> keys;
    for (const PartStep& step : steps) {
        const revision::DatabaseLineage& one = set[step.part];
        keys.push_back(
            {std::string(revision::to_string(one.name)),
             step.step.id,
             revision::digest(one.lineage.at(step.step.id))}
        );
    }
    return keys;
}

bool has_planned_steps(const Plan& plan, const LineageSet& set) {
    return std::all_of(plan.steps.begin(), plan.steps.end(), [&set](const PlannedStep& step) {
        return std::any_of(set.begin(), set.end(), [&](const revision::DatabaseLineage& one) {
            const revision::Revision* found = one.lineage.find(step.id);
            return found != nullptr && revision::to_string(one.name) == step.lineage &&
                   revision::digest(*found) == step.digest;
        });
    });
}

std::vector<PartStep> steps_to_target(
    const Plan& plan, const LineageSet& set, const AppliedHeads& heads
) {
    revision::IdSet applied_by_alembic;
    if (plan.keeps_alembic) {
        const LineageSet app = revision::load_lineages({std::nullopt, revision::LineageName::app});
        applied_by_alembic = app.front().lineage.with_ancestors(app.front().lineage.heads());
    }
    return revision::plan_set(
        set, heads, revision::Direction::upgrade, plan.target, applied_by_alembic
    );
}

bool has_alembic_moved(pg::Session& session, const Plan& plan) {
    if (!plan.keeps_alembic) {
        return false;
    }
    std::vector<std::string> planned = split_at(plan.heads_text, ' ');
    std::erase_if(planned, [&plan](const std::string& id) {
        return std::ranges::contains(plan.rows_before.at(0), id);
    });
    return revision::Ledger(session).heads(revision::LineageName::app) != planned;
}

std::optional<std::vector<PartStep>> steps_to_do(
    const Plan& plan, const LineageSet& set, const AppliedHeads& heads, NewerFiles newer
) {
    // Older files know none of the steps and have nothing to do.
    if (!has_planned_steps(plan, set)) {
        return std::nullopt;
    }
    std::vector<PartStep> steps;
    try {
        steps = steps_to_target(plan, set, heads);
    } catch (const Error&) {  // heads that these files don't know
        return std::nullopt;
    }
    const auto& all = plan.steps;
    if (newer == NewerFiles::left_out) {
        std::erase_if(steps, [&](const PartStep& step) {
            return !std::ranges::contains(all, step_keys(set, {step}).front());
        });
    }
    const auto left = step_keys(set, steps);
    const bool fits =
        left.size() <= all.size() && std::equal(left.rbegin(), left.rend(), all.rbegin());
    return fits ? std::optional(std::move(steps)) : std::nullopt;
}

AppliedHeads heads_now(const LineageSet& set, const pg::ConnectOptions& connect) {
    revision::RunOptions options;
    options.connect = connect;
    return revision::Runner(set, options).applied();
}

catalog::CheckOptions check_options(
    const Plan& plan, const pg::ConnectOptions& connect, catalog::Cache& catalogs
) {
    catalog::CheckOptions check;
    check.connect = connect;
    check.cache = &catalogs;
    if (!plan.files.empty()) {
        check.directory = plan.files;
    }
    return check;
}

std::vector<std::string> drift_lines(const std::vector<catalog::Finding>& findings) {
    std::vector<std::string> lines;
    std::ranges::transform(findings, std::back_inserter(lines), catalog::finding_line);
    return lines;
}

std::vector<catalog::Finding> drift_of(
    const LineageSet& set,
    const Plan& plan,
    const pg::ConnectOptions& connect,
    catalog::Cache& catalogs,
    Acceptance acceptance
) {
    std::set<std::string> let_stand;
    if (acceptance == Acceptance::planned) {
        let_stand = preflight::accepted_objects(plan.accept);
    }
    catalog::CheckOptions check = check_options(plan, connect, catalogs);
    {
        pg::Session session(connect);
        check.accepted = catalog::read_accepted(session);
    }
    catalog::accept_rules(let_stand, connect, check.accepted);
    std::vector<catalog::Finding> findings = catalog::check_database(set, check);
    std::erase_if(findings, [&let_stand](const catalog::Finding& finding) {
        return catalog::is_comment_only(finding) || catalog::is_public_create(finding) ||
               let_stand.contains(finding.object);
    });
    return findings;
}

std::vector<std::string> smoke_failures(
    const std::vector<std::string>& statements, const pg::ConnectOptions& connect
) {
    constexpr std::chrono::seconds longest{60};
    std::vector<std::string> lines;
    pg::Session session(connect);
    for (const std::string& statement : statements) {
        pg::Transaction transaction(
            session, fmt::format("SET TRANSACTION READ ONLY; {}", pg::database_settings_sql)
        );
        session.set_local_timeouts(std::chrono::seconds(5), longest);
        try {
            // One statement: several could end the transaction and go on outside it.
            const pg::Result result = session.query(statement);
            const std::string found(
                result.empty() || result.columns() == 0 ? "nothing" : result[0].text(0)
            );
            if (found != "t") {
                lines.push_back(fmt::format("{}: returned {}", statement, printable(found, 80)));
            }
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::pg) {
                throw;
            }
            lines.push_back(fmt::format("{}: {}", statement, strip_error_detail(error.what())));
        }
    }
    return lines;
}

std::optional<preflight::DryRun> read_statements(const std::filesystem::path& file) {
    try {
        return try_parse_json<Json>(read_record_file(file)).get<preflight::DryRun>();
    } catch (const Json::exception&) {
        return std::nullopt;
    }
}

}  // namespace tapline::change
