#include "central/ops/setup/database.hpp"

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/programs.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ops/change/apply.hpp"
#include "central/ops/change/restore_gate.hpp"
#include "central/ops/setup/new_database.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/revision/digest.hpp"

namespace tapline::setup {

namespace {

using revision::LineageName;

constexpr const char* change_title = "set up tapline";
constexpr int oldest_server_major = 15;

// Triggers need the tables' owner, and a rollback by restore needs the database's.
constexpr std::string_view other_owners_sql = R"sql(
SELECT quote_ident(current_user), string_agg(owner::regrole::text, ', ' ORDER BY owner)
FROM (SELECT datdba AS owner FROM pg_database WHERE datname = current_database()
    UNION SELECT c.relowner FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname IN ('public', 'tapline') AND c.relkind IN ('r', 'p') AND c.oid <> ALL ($1::oid[])
        AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e')) owners
WHERE NOT pg_has_role(owner, 'USAGE')
)sql";

// The released revision t0001 names this column, although the triggers no longer need it.
constexpr std::string_view lacks_card_guest_sql = R"sql(
SELECT to_regclass('public.cards') IS NOT NULL
    AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.cards') AND attname = 'guest_id')
)sql";

bool check_ownership(pg::Session& session, Problems& problems) {
    const pg::Result result =
        session.query(other_owners_sql, pg::read_exclusions(session).relations);
    const auto owners = result[0].optional_text(1);
    if (owners) {
        add_problem(
            problems,
            "not_owner",
            fmt::format(
                "the role {} doesn't own the database and all its tables", result[0].text(0)
            ),
            fmt::format(
                "connect as their owner ({}){}", *owners, catalog::exclusion_advice(session)
            )
        );
    }
    return !owners;
}

void check_server(pg::Session& session, Problems& problems) {
    const int major = session.server_version() / 10'000;
    if (major < oldest_server_major) {
        add_problem(
            problems,
            "server_too_old",
            fmt::format("this server is PostgreSQL {}", major),
            "tapline needs PostgreSQL 15 to 18 (docs/reference/install.md)"
        );
    }
    collect(problems, [major] { return pg::client_programs(major, true); });
    if (const change::Gate gate = change::pooler_gate(session); !gate.open) {
        add_problem(problems, gate.name, gate.measured, gate.how);
    }
}

void find_rules(pg::Session& session, DatabaseState& state) {
    if (!revision::has_standard_tables(session) && !revision::has_own_tables(session)) {
        throw Error(
            ErrorKind::refused,
            "unknown_schema",
            "this database doesn't have the bar's standard tables",
            "check its name in the URL. Name an empty database, or see docs/reference/settling.md "
            "for other "
            "tables"
        );
    }
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    state.rules = rules.name;
    state.charges = rules.charges();
    state.unfilled_columns = rules.unfilled_columns;
    // The cached choice would outlive the installation of our schema.
    bar::forget_rules();
}

/// Whether `baseline` has written the project's first revision from this bar's own schema.
bool has_baseline(const std::string& project, const revision::Lineage& built_in) {
    if (project.empty()) {
        return false;
    }
    const revision::LineageSet own = revision::load_lineages({project, LineageName::app});
    const revision::Revision& standard = built_in.revisions().front();
    const revision::Revision* first = own.front().lineage.find(standard.id);
    return first != nullptr && revision::digest(*first) != revision::digest(standard);
}

std::optional<change::PlanRequest> needed_change(
    pg::Session& session, const std::string& changes, const std::string& project
) {
    const revision::LineageSet built_in = revision::load_lineages({});
    revision::Ledger ledger(session);
    const std::vector<std::string> installed = ledger.heads(LineageName::tapline);
    if (installed == built_in.back().lineage.real_heads()) {
        // A run that was interrupted after its last step still has to pass its checks.
        const auto open = change::find_open_change(session, changes);
        if (!open || open->planned().title != change_title) {
            return std::nullopt;
        }
    }
    change::PlanRequest request;
    request.title = change_title;
    const std::vector<std::string> heads = ledger.heads(LineageName::app);
    const bool is_alembics =
        revision::keeps_alembic(session) || revision::is_migrated_by_alembic(session);
    if (!installed.empty()) {
        request.keep_alembic = is_alembics && revision::is_at_foreign_revision(session);
    } else if (is_alembics) {
        request.keep_alembic = true;
    } else {
        if (has_baseline(project, built_in.front().lineage)) {
            // Only tapline's own revisions run, although the project may have later ones.
            request.files = project;
            request.target = built_in.back().lineage.real_heads().back();
        }
        if (heads.empty()) {
            request.stamp = built_in.front().lineage.heads();
        }
    }
    return request;
}

}  // namespace

DatabaseState inspect_database(
    const pg::ConnectOptions& connect,
    const std::string& changes,
    const std::string& project,
    Problems& problems
) {
    pg::Session session(connect);
    DatabaseState state;
    state.name = change::identify(session).name;
    const bool is_owner = check_ownership(session, problems);
    if (is_owner && lacks_tables(session)) {
        state.lacks_tables = true;
        // The standard tables can't follow the schema of `rules start`.
        state.charges = revision::has_own_tables(session) ? std::optional(false) : std::nullopt;
    } else if (is_owner) {
        state.has_devices = level::has(session, level::Feature::settling) &&
                            !session.run("SELECT FROM tapline.controller LIMIT 1").empty();
        state.revisions = revision::Ledger(session).heads(LineageName::app);
        collect(problems, [&] { find_rules(session, state); });
        if (!state.rules.empty() && !level::has(session, level::Feature::settling) &&
            session.boolean(lacks_card_guest_sql)) {
            add_problem(
                problems,
                "missing_column",
                "installing tapline needs the column cards.guest_id",
                "run ALTER TABLE cards ADD guest_id uuid; you can drop it again after setup"
            );
        }
        collect(problems, [&] { state.change = needed_change(session, changes, project); });
    }
    if (state.change || state.lacks_tables || !is_owner) {
        check_server(session, problems);
    }
    return state;
}

}  // namespace tapline::setup
