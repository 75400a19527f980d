#include "central/ops/change/planning.hpp"

#include <filesystem>
#include <regex>
#include <set>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/access/grants.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/time_zone.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/impact/lock_limit.hpp"
#include "central/ops/change/impact/long_steps.hpp"
#include "central/ops/change/kinds/phases.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/carrier.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/lint/rekey_seal.hpp"
#include "central/schema/preflight/blockers.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/live_data.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/preflight/settling.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::change {

using revision::AppliedHeads;
using revision::LineageSet;

namespace {

/// One at a time on a database.
void refuse_open_change(const std::string& directory, const Plan& plan, const std::string& except) {
    for (const Change& found : changes_of_database(directory, plan)) {
        if (is_over(found.state) || found.id == except) {
            continue;
        }
        throw Error(
            ErrorKind::refused,
            "change_open",
            fmt::format("{} isn't over yet, and only one change can be open at a time", found.id),
            fmt::format(
                "`tapline-central change status {}` shows how to finish it{}",
                found.id,
                found.state < State::running
                    ? fmt::format("; `change abandon {} --reason WHY` cancels it", found.id)
                    : ""
            )
        );
    }
}

[[noreturn]] void refuse_time(const std::string& text, const char* why) {
    throw Error(
        ErrorKind::usage,
        "time",
        fmt::format("'{}' {}", printable(text, 60), why),
        "write 2026-12-19T02:00+01:00"
    );
}

/// PostgreSQL reads it: "2026-12-19 02:00+01", "tomorrow 02:00" (UTC where no zone is said).
std::string read_time(pg::Session& session, const std::string& text) {
    if (text.empty()) {
        return {};
    }
    // https://www.postgresql.org/docs/15/datetime-posix-timezone-specs.html
    static const std::regex posix_zone(
        "((UTC|GMT)|:[0-9]{2} *[a-z]{3,})[+-][0-9]", std::regex::icase
    );
    if (std::regex_search(text, posix_zone)) {
        refuse_time(
            text,
            "has a zone that PostgreSQL reads with the opposite sign: UTC+1 is west of Greenwich"
        );
    }
    std::vector<std::string> words = split_at(with_iso_date(text), ' ');
    words.back() = pg::unambiguous_zone(words.back());
    try {
        const pg::Result time = session.query(
            "SELECT to_char($1::timestamptz AT TIME ZONE 'UTC', "
            "'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') WHERE isfinite($1::timestamptz)",
            joined(words, " ")
        );
        if (!time.empty()) {
            return std::string(time[0].text(0));
        }
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
    }
    refuse_time(text, "isn't a valid time");
}

/// A wrong name would fail the change in the night, with its steps done.
void check_roles(pg::Session& session, const Settings& settings) {
    if (!settings.freeze_role.empty()) {
        static_cast<void>(hold::plan_freeze(session, settings.freeze_role));
    }
    if (const std::string& role = settings.page_role;
        !role.empty() && (role == settings.app_role || role == settings.gateway_role)) {
        throw Error(
            ErrorKind::refused,
            "role_in_use",
            "under [change], page_role is the same as app_role or gateway_role",
            "give the page a role of its own"
        );
    }
    const auto check = [&session](const std::string& role, auto plan) {
        try {
            if (!role.empty()) {
                static_cast<void>(plan(session, role, false));
            }
        } catch (const Error& error) {
            // The change itself brings tapline's tables.
            if (error.code() != "no_list") {
                throw;
            }
        }
    };
    check(settings.app_role, access::plan_app_grants);
    check(settings.gateway_role, access::plan_gateway_grants);
    check(settings.page_role, [](auto&&... values) { return access::plan_page_grants(values...); });
}

/// Whether the bar's own Alembic migrates the bar's tables after this change.
bool will_keep_alembic(pg::Session& session, const PlanRequest& request) {
    if (!request.keep_alembic && !revision::keeps_alembic(session)) {
        return false;
    }
    if (request.keep_alembic || request.files.empty()) {
        if (revision::Ledger(session).heads(revision::LineageName::app).empty()) {
            throw Error(
                ErrorKind::refused,
                "no_alembic",
                "no Alembic manages this database: public.alembic_version is missing or empty",
                "run the bar's Alembic first, or let tapline manage the tables "
                "(docs/reference/onboarding.md)"
            );
        }
        return true;
    }
    if (request.stamp.empty()) {
        throw Error(
            ErrorKind::refused,
            "keeps_alembic",
            "the bar's own Alembic migrates this database, so tapline runs no revision files on it",
            "leave --dir out (in a project, give --dir ''), or add --stamp REVISION to let tapline "
            "take over "
            "(docs/reference/own-alembic.md)"
        );
    }
    return false;
}

/// Without files, only tapline's own revisions can be pending in a database that has both lineages.
/// Such a plan leaves the bar's lineage out, so it needs no checkout.
LineageSet load_files(pg::Session& session, Plan& plan, const PlanRequest& request) {
    revision::Ledger ledger(session);
    if (plan.files.empty() &&
        (request.only_own || (request.stamp.empty() && request.accept.empty())) &&
        !ledger.heads(revision::LineageName::app).empty() &&
        !ledger.heads(revision::LineageName::tapline).empty()) {
        plan.begins_at.resize(1);
    }
    return planned_files(plan);
}

/// tapline's own revisions are a change of their own, which comes first.
void require_own_schema(
    pg::Session& session, const Plan& plan, const std::vector<revision::PartStep>& steps
) {
    const bool has_users_steps =
        plan.begins_at.size() == 2 && std::ranges::contains(steps, 0UZ, &revision::PartStep::part);
    if (has_users_steps && level::has(session, level::Feature::settling)) {
        access::require_current_schema(session);
    }
}

/// Heads as they will be once the plan's stamp is written.
AppliedHeads stamped(
    const LineageSet& set,
    const pg::ConnectOptions& connect,
    const PlanRequest& options,
    const AppliedHeads& rows
) {
    if (options.stamp.empty()) {
        std::ignore = accepted_rules(set, connect, options.accept);
        return rows;
    }
    const auto parts = revision::plan_set_stamp(set, rows, options.stamp, true);
    const preflight::Parity parity =
        preflight::compare_before_stamp(set, parts, connect, options.files, options.accept);
    if (!parity.blocking.empty()) {
        pg::Session session(connect);
        const Error error(
            ErrorKind::refused,
            "not_equal",
            fmt::format(
                "the schema doesn't match {}:\n"
                "{}",
                options.stamp.front(),
                catalog::findings_text(parity.blocking)
            ),
            "nothing was planned; fix the schema, or accept the differences to keep: --accept "
            "'OBJECT=REASON'" +
                catalog::rule_advice(parity.blocking) + catalog::exclusion_advice(session)
        );
        throw SchemaMismatch(error, parity.blocking);
    }
    AppliedHeads heads = rows;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        if (parts[i].named) {
            heads[i] = parts[i].plan.heads_after;
        }
    }
    return heads;
}

/// Only a stamp can accept. Without one it is of what the database is at, and the rows stay.
void stamp_what_stands(
    pg::Session& session, const LineageSet& set, const AppliedHeads& rows, PlanRequest& options
) {
    if (options.accept.empty() || !options.stamp.empty()) {
        return;
    }
    revision::Ledger ledger(session);
    for (std::size_t i = 0; i < set.size(); ++i) {
        // A stamp takes files as they are, which nobody has asked for here.
        revision::check_digests(ledger, set[i], rows[i]);
        options.stamp.insert(options.stamp.end(), rows[i].begin(), rows[i].end());
    }
    if (options.stamp.empty() &&
        !std::ranges::all_of(preflight::accepted_objects(options.accept), catalog::is_rule_name)) {
        throw Error(
            ErrorKind::usage,
            "accept",
            "the database is at no revision, so there is no schema to compare it with",
            "give its revision with --stamp REVISION (`tapline-central recognise` finds it)"
        );
    }
}

constexpr std::string_view and_parts_sql = R"sql(
SELECT DISTINCT format('%I.%I', n.nspname, c.relname), c.relkind = 'f'
FROM pg_class root JOIN pg_namespace home ON home.oid = root.relnamespace
CROSS JOIN LATERAL (SELECT root.oid AS relid UNION SELECT relid FROM pg_partition_tree(root.oid)) AS part
JOIN pg_class c ON c.oid = part.relid AND c.relkind IN ('r', 'f') JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE root.relkind IN ('r', 'p', 'f') AND CASE WHEN strpos($1, '.') > 0
    THEN $1 IN (home.nspname || '.' || root.relname, format('%I.%I', home.nspname, root.relname))
    ELSE (home.nspname = 'public' OR pg_table_is_visible(root.oid)) AND root.relname = $1 END
)sql";

/// A rehearsal has the same user mappings, and would write there as well.
[[noreturn]] void refuse_foreign(const std::string& step, std::string_view table) {
    throw Error(
        ErrorKind::refused,
        "foreign_table",
        fmt::format("{} writes into {}, which is on another server", step, table),
        "a rehearsal would really write to that server; use a separate change on that server "
        "instead"
    );
}

void add_written_tables(
    pg::Session& session,
    const std::string& step,
    const preflight::DryRunStatement& statement,
    std::set<std::string>& tables
) {
    std::vector<std::string> written;
    if (const auto text = statement.text.value_or("");
        sql::Tree::parse(sql::bind_keys(text)).problem()) {
        written = tables_named_in(session, text);
    }
    for (const preflight::TableLock& held : statement.locks) {
        if (held.lock == lint::Lock::row_exclusive) {
            written.push_back(held.table);
        }
    }
    for (const std::string& table : written) {
        const pg::Result parts = session.query(and_parts_sql, table);
        for (const pg::Row part : parts) {
            if (part.boolean(1)) {
                refuse_foreign(step, part.text(0));
            }
            tables.emplace(part.text(0));
        }
    }
}

/// Tables of the bar whose rows a step writes, by its id and as SQL has their names: a rollback
/// tells those writes from others' (external_write_tracker.hpp).
Writes written_tables(pg::Session& session, const preflight::DryRun& statements) {
    Writes all;
    for (const preflight::DryRunStep& step : statements.steps) {
        std::set<std::string> tables;
        for (const preflight::DryRunStatement& statement : step.statements) {
            add_written_tables(session, step.id, statement, tables);
        }
        if (!tables.empty()) {
            all[step.id] = tables;
        }
    }
    return all;
}

void refuse_excluded_objects(
    pg::Session& session, const LineageSet& set, const std::vector<revision::PartStep>& steps
) {
    const pg::Exclusions excluded = catalog::checked_exclusions(session);
    for (const auto& step : steps) {
        const auto& file = set[step.part].lineage.at(step.step.id);
        auto statements = file.upgrade.statements;
        std::ranges::copy(file.downgrade.statements, std::back_inserter(statements));
        for (const revision::Statement& statement : statements) {
            catalog::refuse_excluded_names(
                session, excluded, file.id, sql::bind_keys(statement.text)
            );
        }
    }
}

/// Once it is applied, the SQL that its author forgot to save would never run.
void refuse_templates(const LineageSet& set, const std::vector<revision::PartStep>& steps) {
    for (const auto& step : steps) {
        const auto& file = set[step.part].lineage.at(step.step.id);
        if (file.upgrade.statements.empty() && file.revises.size() < 2 &&
            file.upgrade.raw.find("-- SQL here;") != std::string::npos) {
            throw Error(
                ErrorKind::refused,
                "unfilled_template",
                fmt::format("{} is still the empty template", file.file),
                "write its SQL or delete the file; if it is meant to be empty, remove its \"SQL "
                "here\" line"
            );
        }
    }
}

/// Adds what the review needs to know, because the revision files may be gone when it is read.
void add_review_facts(const revision::Revision& file, preflight::DryRunStep& step) {
    step.generated = lint::is_sealed(file);
    auto& allowances = step.allowances.emplace();
    for (const revision::Allowance& allowance : file.upgrade.allowances) {
        allowances.push_back(fmt::format("{}: {}", allowance.hazard, allowance.reason));
    }
    for (const revision::Piece& piece : revision::pieces_of(file, revision::Direction::upgrade)) {
        for (std::size_t i = piece.first; i < piece.end && i < step.statements.size(); ++i) {
            step.statements[i].commits_separately = piece.kind != revision::Piece::Kind::together;
        }
    }
}

std::string plan_sql(
    const LineageSet& set, const std::vector<revision::PartStep>& steps, const Plan& plan
) {
    std::string text;
    for (const auto& step : steps) {
        const auto& revision = set[step.part].lineage.at(step.step.id);
        text += fmt::format("-- {} ({})\n{}\n", step.step.id, revision.file, revision.upgrade.raw);
    }
    for (const PlannedJournal& journal : plan.journals) {
        text += fmt::format("-- {} (SQLite, in the taps' journals)\n{}\n", journal.id, journal.sql);
    }
    return text;
}

std::string default_title(
    const LineageSet& set, const std::vector<revision::PartStep>& steps, const Plan& plan
) {
    if (steps.empty() && !plan.journals.empty()) {
        return "migrate the journals to " + plan.journals.back().id;
    }
    std::vector<std::string> messages;
    for (const auto& step : steps) {
        const auto& file = set[step.part].lineage.at(step.step.id);
        messages.push_back(file.message.empty() ? file.id : file.message);
    }
    return messages.empty() ? "record the current schema" : first_few(messages, 2, "; ");
}

[[noreturn]] void refuse_empty_plan(const Plan& plan) {
    throw Error(
        ErrorKind::refused,
        "nothing_to_do",
        fmt::format(
            "the database {} has {} already",
            plan.database,
            plan.target == "heads" ? "every revision" : plan.target
        ),
        "nothing was planned"
    );
}

PlannedSettings planned_settings(const Settings& settings) {
    return {
        settings.smoke,
        settings.freeze_role,
        settings.app_role,
        settings.gateway_role,
        settings.page_role,
        settings.keep_frozen};
}

/// It takes a replay, so it is done only for steps that could need the live data.
void warn_if_unreplayable(
    const pg::ConnectOptions& connect,
    const LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    Plan& plan
) {
    pg::Session session(connect);
    catalog::AcceptedDifferences accepted = catalog::read_accepted(session);
    for (const std::string& object : preflight::accepted_objects(plan.accept)) {
        accepted.emplace(object, "");
    }
    if (!plan.conversion.empty() ||
        preflight::possible_live_data_use(set, steps, accepted) == preflight::LiveDataUse::none) {
        return;
    }
    if (const auto found =
            preflight::find_unreplayable_statement(set, plan.begins_at, steps, connect)) {
        plan.findings.push_back(
            {.file = found->file,
             .line = found->line,
             .hazard = "not_replayable",
             .object = "statement",
             .message = "it can't be replayed on an empty database, so these files can't build a "
                        "new one: " +
                        printable(found->message),
             .safe_way = "make the statement conditional (docs/reference/drift.md)"}
        );
    }
}

/// Completes a plan that knows its database and where it begins.
Planned with_steps(
    const pg::ConnectOptions& connect,
    Plan plan,
    const LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    std::int64_t lock_limit_ms
) {
    pg::Session session(connect);
    refuse_templates(set, steps);
    refuse_excluded_objects(session, set, steps);
    plan.steps = step_keys(set, steps);
    preflight::DryRun statements = preflight::dry_run(session, set, {plan.begins_at, steps});
    const lint::Report report = preflight::upgrade_findings(set, plan.begins_at, steps);
    preflight::lint_json(report).at("findings").get_to(plan.findings);
    for (std::size_t i = 0; i < steps.size(); ++i) {
        const revision::Revision& file = set[steps[i].part].lineage.at(steps[i].step.id);
        add_review_facts(file, statements.steps.at(i));
        place_under_lock_limit(file, lock_limit_ms, plan);
    }
    plan.writes = written_tables(session, statements);
    place_long_steps(session, set, steps, statements, plan);
    place_phases(set, steps, plan);
    warn_if_unreplayable(connect, set, steps, plan);
    plan.digest = digest_of(plan);
    std::string sql = plan_sql(set, steps, plan);
    return {std::move(plan), std::move(statements), std::move(sql)};
}

}  // namespace

Window read_window(pg::Session& session, const std::string& from, const std::string& until) {
    Window window{read_time(session, from), read_time(session, until)};
    // "22.12.26" is a day of 2022; 'yesterday' is a way to say now.
    const pg::Result past = session.query(
        "SELECT coalesce(nullif($1, '')::timestamptz < now() - interval '7 days', false)",
        window.from
    );
    if (past[0].boolean(0)) {
        refuse_time(from, fmt::format("is {}, which is in the past", window.from).c_str());
    }
    const pg::Result never = session.query(
        "SELECT coalesce(nullif($2, '')::timestamptz <= "
        "greatest(now(), nullif($1, '')::timestamptz), false)",
        window.from,
        window.until
    );
    if (never[0].boolean(0)) {
        throw Error(
            ErrorKind::usage,
            "window",
            fmt::format(
                "the maintenance window ends at {}, which is in the past or not after its start",
                window.until
            ),
            "--until must be later than --from and in the future"
        );
    }
    return window;
}

bool is_window_open(pg::Session& session, const Window& window) {
    const pg::Result now = session.query(
        "SELECT coalesce(now() >= nullif($1, '')::timestamptz, true) AND "
        "coalesce(now() < nullif($2, '')::timestamptz, true)",
        window.from,
        window.until
    );
    return now[0].boolean(0);
}

Planned make_plan(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const std::string& directory,
    PlanRequest request
) {
    Plan plan;
    if (!request.files.empty()) {
        plan.files = std::filesystem::weakly_canonical(request.files).string();
    }
    plan.target = request.target;
    plan.both_lineages = true;
    plan.by_deploy = request.by_deploy;
    plan.journals = request.journals;
    pg::Session session(connect);
    plan.own_tables = revision::has_own_tables(session);
    plan.keeps_alembic = !plan.own_tables && will_keep_alembic(session, request);
    const DatabaseIdentity database = identify(session);
    plan.cluster = database.cluster;
    plan.database = database.name;
    const LineageSet set = load_files(session, plan, request);
    refuse_open_change(directory, plan, request.replaces);
    if (std::string waiting; !request.is_whole_deployment) {
        plan.target = revision::pass_waiting_contracts(session, set, plan.target, waiting);
        report_lines(waiting.empty() ? "" : waiting + "\n");
    }
    plan.environment = access::to_string(access::environment_of(session).environment);
    plan.window = read_window(session, request.from, request.until);
    plan.rows_before = heads_now(set, connect);
    if (plan.target == "heads" && set.size() == 2 && plan.rows_before.back().empty() &&
        set.front().lineage.real_heads().size() == 1 &&
        !revision::can_install_tapline(set.front().lineage, set.back().lineage)) {
        plan.target = set.front().lineage.real_heads().front();
    }
    stamp_what_stands(session, set, plan.rows_before, request);
    plan.stamp = request.stamp;
    plan.accept = request.accept;
    plan.begins_at = stamped(set, connect, request, plan.rows_before);
    const auto steps = steps_to_target(plan, set, plan.begins_at);
    require_own_schema(session, plan, steps);
    const bool changes_mode = plan.keeps_alembic != revision::keeps_alembic(session);
    if (steps.empty() && request.stamp.empty() && !changes_mode && !request.is_whole_deployment) {
        refuse_empty_plan(plan);
    }
    plan.title = printable(request.title.empty() ? default_title(set, steps, plan) : request.title);
    preflight::refuse_without_rules(session, set, plan.begins_at, steps);
    if (!request.is_whole_deployment) {
        plan.blockers = preflight::blockers_of(session, set, steps);
    }
    plan.database_bytes = session.integer("SELECT pg_database_size(current_database())");
    check_roles(session, settings);
    check_carry(session, settings.carry);
    plan.settings = planned_settings(settings);
    plan.heads_text = backup::heads_of(session);
    return with_steps(connect, std::move(plan), set, steps, settings.lock_limit_ms);
}

Planned plan_again(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const Plan& plan,
    const LineageSet& set
) {
    Plan fresh = plan;
    fresh.lock_limit_ms = 0;
    fresh.backup_outside_hold = false;
    fresh.outside_hold.clear();
    fresh.kept_in_hold.clear();
    Planned made = with_steps(
        connect,
        std::move(fresh),
        set,
        steps_to_target(plan, set, plan.begins_at),
        settings.lock_limit_ms
    );
    for (const auto& [step, tables] : plan.writes) {
        made.plan.writes[step].insert(tables.begin(), tables.end());
    }
    return made;
}

}  // namespace tapline::change
