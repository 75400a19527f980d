// The approved plan and the results of its rehearsal, as stored in the record. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/ops/plan/record.hpp"
#include "central/schema/lint/hazard.hpp"
#include "central/schema/lint/lock.hpp"

namespace tapline::change {

/// Ids of what is applied, lineage by lineage, as revision::AppliedHeads.
using Heads = std::vector<std::vector<std::string>>;

/// Tables whose rows a step writes, by its id and as SQL has their names.
using Writes = std::map<std::string, std::set<std::string>>;

/// Statements that run outside the hold: their indexes in the upgrade section, by step.
using OpenStatements = std::map<std::string, std::set<std::size_t>>;

struct PlannedStep {
    std::string lineage;
    std::string id;
    std::string digest;  ///< of its file: another file is another plan
    bool operator==(const PlannedStep&) const = default;
};

/// A journal revision that `deploy` rolls out on the strength of this change's approvals.
struct PlannedJournal {
    std::string id;
    std::string digest;
    std::string sql;
    bool operator==(const PlannedJournal&) const = default;
};

/// ISO 8601, UTC; empty: no bound.
struct Window {
    std::string from;
    std::string until;
    bool operator==(const Window&) const = default;
};

/// Of the table [change] when it was planned: what people approve is what runs.
struct PlannedSettings {
    std::vector<std::string> smoke;
    std::string freeze_role;
    std::string app_role;
    std::string gateway_role;
    std::string page_role{};
    bool keep_frozen = false;
    bool operator==(const PlannedSettings&) const = default;
};

/// A finding of lint, or a warning that only a plan can give.
struct PlannedFinding {
    std::string file{};
    int line = 0;
    std::string hazard{};  ///< a code; lint::parse_hazard() knows those of lint
    lint::Severity severity = lint::Severity::warn;
    std::string object{};
    lint::Lock lock = lint::Lock::none;
    std::string message{};
    std::string safe_way{};
    std::string limited_step{};  ///< the id of its step, if it blocks and the lock limit covers it
    bool operator==(const PlannedFinding&) const = default;
};

struct Plan {
    std::string title;
    std::string files;   ///< directory of the revision files; empty: the built-in ones
    std::string target;  ///< as upgrade takes it
    bool both_lineages = false;
    bool own_tables = false;     ///< the database's tables aren't those of the built-in lineage
    bool keeps_alembic = false;  ///< the bar's own Alembic migrates the bar's tables
    std::string cluster;         ///< system identifier of the server
    std::string database;
    /// The cluster and database that the digest covers, once a transfer has replaced them.
    std::optional<std::pair<std::string, std::string>> planned_for;
    std::string environment;
    Window window;
    std::vector<std::string> stamp;
    std::vector<std::string> accept;  ///< "OBJECT=REASON"
    Heads rows_before;                ///< version rows, before the stamp
    Heads begins_at;                  ///< and after it
    std::vector<PlannedStep> steps;
    std::vector<PlannedFinding> findings;
    Json blockers = Json::array();  ///< journals that stand in its way
    std::int64_t database_bytes = 0;
    PlannedSettings settings;
    Writes writes;
    bool backup_outside_hold = false;
    OpenStatements outside_hold;
    std::vector<std::string> kept_in_hold;  ///< why other long statements aren't among them
    std::string heads_text;                 ///< where it begins, as a backup's manifest has it
    std::string digest;
    std::string conversion;  ///< "rekey1" if all steps are its generated phases (phases.hpp)
    std::int64_t lock_limit_ms = 0;  ///< 0: no step is under the lock limit (lock_limit.hpp)
    /// The digest leaves these two out, because they don't alter what runs in PostgreSQL.
    bool by_deploy = false;
    std::vector<PlannedJournal> journals;
};

/// Whether it only brings an installed tapline's own schema to a later revision.
[[nodiscard]] bool is_own_upgrade(const Plan& plan);

/// SHA-256 over database, stamp, where it begins and the steps: what is run later is this or
/// nothing.
[[nodiscard]] std::string digest_of(const Plan& plan);

/// Whether any step writes into the table that the name is of: "public.guests.balance" is of
/// "public.guests".
[[nodiscard]] bool is_written(const Writes& writes, const std::string& name);

[[nodiscard]] bool is_outside_hold(
    const Plan& plan, const std::string& step, std::size_t statement
);

[[nodiscard]] bool is_under_lock_limit(const Plan& plan, const std::string& step);

/// Whether the change creates the schema tapline. A downgrade would drop the receipts, so such a
/// change is always rolled back by a restore.
[[nodiscard]] bool brings_tapline(const Plan& plan);

struct TimedStep {
    std::string id;
    std::int64_t ms = 0;
};

/// Real pours of one kind of journal, settled in the copy.
struct ReplayedPours {
    std::string revision;
    std::int64_t rows = 0;
    std::int64_t settled = 0;
    std::map<std::string, std::int64_t> quarantined;  ///< by code
    std::string refused;
    bool broken = false;
};

struct Rehearsal {
    bool passed = false;
    std::string error;  ///< it ended early: nothing was measured
    std::vector<TimedStep> steps;
    std::vector<std::string> drift;
    std::vector<std::string> smoke;
    bool downgrade_proven = false;  ///< a downgrade does it
    std::string downgrade_failure;
    std::vector<std::string> leftovers;  ///< objects that stay after the downgrade, or keep a value
    /// The downgrade restores the schema, but not the rows of these tables. It isn't proven then.
    std::vector<std::string> downgrade_loses;
    /// Steps whose own downgrade brought all rows back, where another step is irreversible.
    std::set<std::string> proven_steps;
    std::vector<ReplayedPours> replayed;
    std::map<std::string, std::int64_t> rows;  ///< of each table in the backup
    std::string backup;
    std::int64_t restore_ms = 0;
    std::string plan;  ///< its digest
    /// catalog::RecordedSchemas. They are stored as a file, so a Change doesn't have them.
    std::map<std::string, std::string> schemas;

    [[nodiscard]] bool has_downgrade() const {
        return downgrade_proven || !downgrade_loses.empty();
    }
};

/// Indented lines on what the downgrade leaves and what it loses; mostly empty.
[[nodiscard]] std::string downgrade_limits_text(const Rehearsal& rehearsal);

/// Why this rehearsal doesn't permit the steps under the lock limit; empty if it does.
[[nodiscard]] std::vector<std::string> lock_limit_violations(
    const Plan& plan, const Rehearsal& rehearsal
);

/// Findings under the lock limit block only once a rehearsal has shown a violation.
[[nodiscard]] bool is_blocked_by_lint(
    const Plan& plan, const std::optional<Rehearsal>& rehearsal = std::nullopt
);

TAPLINE_JSON_WITH_DEFAULTS(Window, from, until)
TAPLINE_JSON(TimedStep, id, ms)

// As the record has them (events "planned" and "rehearsed"). What an older release didn't write
// keeps its default.
void to_json(Json& json, const PlannedFinding& finding);
void from_json(const Json& json, PlannedFinding& finding);
void to_json(Json& json, const Plan& plan);
void from_json(const Json& json, Plan& plan);
void to_json(Json& json, const Rehearsal& rehearsal);
void from_json(const Json& json, Rehearsal& rehearsal);

}  // namespace tapline::change
