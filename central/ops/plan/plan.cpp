#include "central/ops/plan/plan.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/hazard.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"

namespace tapline::change {

// The digest of a plan depends on the order of these members.
TAPLINE_JSON_WITH_DEFAULTS(PlannedStep, lineage, id, digest)
TAPLINE_JSON_WITH_DEFAULTS(PlannedJournal, id, digest, sql)
TAPLINE_JSON_WITH_DEFAULTS(
    PlannedSettings, smoke, freeze_role, app_role, gateway_role, page_role, keep_frozen
)
TAPLINE_JSON_WITH_DEFAULTS(ReplayedPours, revision, rows, settled, quarantined, refused, broken)

namespace plain_members {
TAPLINE_JSON_WITH_DEFAULTS(
    Plan,
    title,
    files,
    target,
    both_lineages,
    own_tables,
    cluster,
    database,
    environment,
    window,
    stamp,
    accept,
    rows_before,
    begins_at,
    steps,
    findings,
    blockers,
    database_bytes,
    settings,
    writes,
    heads_text,
    digest,
    keeps_alembic,
    lock_limit_ms,
    conversion,
    backup_outside_hold,
    outside_hold,
    kept_in_hold
)
}  // namespace plain_members

namespace {

/// Format 2 has added keeps_alembic, and format 3 the lock limit and keep_frozen. Format 1 has no
/// number.
constexpr int newest_plan_format = 3;

template <typename Value>
void take(const Json& json, const char* key, Value& value) {
    if (const auto found = json.find(key); found != json.end()) {
        found->get_to(value);
    }
}

/// Omits newer settings that are unused, so that plans from before them keep their digests.
Json settings_json(const PlannedSettings& settings) {
    Json json = settings;
    if (settings.page_role.empty()) {
        json.erase("page_role");
    }
    if (!settings.keep_frozen) {
        json.erase("keep_frozen");
    }
    return json;
}

}  // namespace

std::string digest_of(const Plan& plan) {
    Json what{
        {"cluster", plan.planned_for ? plan.planned_for->first : plan.cluster},
        {"database", plan.planned_for ? plan.planned_for->second : plan.database},
        {"stamp", plan.stamp},
        {"accept", plan.accept},
        {"begins_at", plan.begins_at},
        {"settings", settings_json(plan.settings)},
        {"steps", plan.steps}};
    // Stored plans from before these two keep their digests.
    if (plan.keeps_alembic) {
        what["keeps_alembic"] = true;
    }
    if (plan.lock_limit_ms > 0) {
        what["lock_limit_ms"] = plan.lock_limit_ms;
    }
    return to_hex(sha256(exact_json_text(what)));
}

bool is_outside_hold(const Plan& plan, const std::string& step, std::size_t statement) {
    const auto open = plan.outside_hold.find(step);
    return open != plan.outside_hold.end() && open->second.contains(statement);
}

bool is_under_lock_limit(const Plan& plan, const std::string& step) {
    return std::ranges::count(plan.findings, step, &PlannedFinding::limited_step) > 0;
}

std::string downgrade_limits_text(const Rehearsal& rehearsal) {
    std::string text;
    if (!rehearsal.downgrade_loses.empty()) {
        text += fmt::format(
            "  the downgrade works too (--downgrade), but loses what the change removes or "
            "overwrites in {}\n  for a role that can't restore, that downgrade is the rollback\n",
            joined(rehearsal.downgrade_loses)
        );
    }
    for (const std::string& object : rehearsal.leftovers) {
        text += fmt::format(
            "  the downgrade leaves this as the change made it: {}\n", printable(object)
        );
    }
    return text;
}

std::vector<std::string> lock_limit_violations(const Plan& plan, const Rehearsal& rehearsal) {
    std::vector<std::string> violations;
    for (const TimedStep& step : rehearsal.steps) {
        if (step.ms >= plan.lock_limit_ms && is_under_lock_limit(plan, step.id)) {
            violations.push_back(fmt::format(
                "{} took {} ms in the rehearsal, and lock_limit_ms is {}",
                step.id,
                step.ms,
                plan.lock_limit_ms
            ));
        }
    }
    // Lint doesn't know what every cast or trigger does to the rows.
    for (const PlannedFinding& finding : plan.findings) {
        const auto hazard = lint::parse_hazard(finding.hazard);
        if (!rehearsal.downgrade_proven && !finding.limited_step.empty() &&
            !rehearsal.proven_steps.contains(finding.limited_step) &&
            (hazard == lint::Hazard::table_rewrite || hazard == lint::Hazard::whole_table_write)) {
            violations.push_back(fmt::format(
                "{} line {} writes rows and no downgrade is proven, so it needs `-- tapline: allow "
                "{}: REASON`",
                finding.file,
                finding.line,
                lint::to_string(*hazard)
            ));
        }
    }
    return violations;
}

bool is_blocked_by_lint(const Plan& plan, const std::optional<Rehearsal>& rehearsal) {
    const auto blocks = [](const PlannedFinding& finding) {
        return finding.severity == lint::Severity::block && finding.limited_step.empty();
    };
    return std::ranges::any_of(plan.findings, blocks) ||
           (rehearsal && !lock_limit_violations(plan, *rehearsal).empty());
}

bool brings_tapline(const Plan& plan) {
    const std::size_t lineages = plan.keeps_alembic ? 1 : 2;
    // A database with other tables can stay without that lineage. Its first stamp creates our
    // schema.
    const bool stays_without =
        !plan.steps.empty() && plan.rows_before == plan.begins_at &&
        std::ranges::count(plan.steps, std::string("tapline"), &PlannedStep::lineage) == 0;
    return plan.begins_at.size() == lineages && plan.begins_at.back().empty() && !stays_without;
}

bool is_own_upgrade(const Plan& plan) {
    const auto is_ours = [](const PlannedStep& step) { return step.lineage == "tapline"; };
    // Accepting a difference takes a stamp of the revision that is applied.
    const bool stamps_nothing_else =
        plan.stamp.empty() || (plan.begins_at.size() == 1 && plan.begins_at == plan.rows_before);
    return !plan.steps.empty() && std::ranges::all_of(plan.steps, is_ours) &&
           !plan.rows_before.back().empty() && stamps_nothing_else && plan.journals.empty();
}

bool is_written(const Writes& writes, const std::string& name) {
    return std::any_of(writes.begin(), writes.end(), [&name](const auto& step) {
        return std::any_of(step.second.begin(), step.second.end(), [&name](const auto& table) {
            return name == table || name.starts_with(table + ".");
        });
    });
}

void to_json(Json& json, const PlannedFinding& finding) {
    json = {
        {"file", finding.file},
        {"line", finding.line},
        {"hazard", finding.hazard},
        {"severity", lint::to_string(finding.severity)},
        {"object", finding.object},
        {"lock", lint::to_string(finding.lock)},
        {"message", finding.message},
        {"safe_way", finding.safe_way}};
    if (!finding.limited_step.empty()) {
        json["limited_step"] = finding.limited_step;
    }
}

void from_json(const Json& json, PlannedFinding& finding) {
    finding = {
        json.value("file", ""),
        json.value("line", 0),
        json.value("hazard", ""),
        json.value("severity", "") == "block" ? lint::Severity::block : lint::Severity::warn,
        json.value("object", ""),
        lint::parse_lock(json.value("lock", "")),
        json.value("message", ""),
        json.value("safe_way", ""),
        json.value("limited_step", "")};
}

void to_json(Json& json, const Plan& plan) {
    plain_members::to_json(json, plan);
    json["format"] = newest_plan_format;
    if (plan.by_deploy) {
        json["deployment"] = {{"version", 1}, {"journals", plan.journals}};
    }
}

void from_json(const Json& json, Plan& plan) {
    if (json.value("format", 1) > newest_plan_format) {
        throw Error(
            ErrorKind::refused,
            "newer_format",
            "this change was planned by a newer release of tapline",
            "use that release to continue or read it"
        );
    }
    plain_members::from_json(json, plan);
    if (const auto deployment = json.find("deployment"); deployment != json.end()) {
        plan.by_deploy = true;
        take(*deployment, "journals", plan.journals);
    }
}

void to_json(Json& json, const Rehearsal& rehearsal) {
    json = {{"passed", rehearsal.passed}};
    if (rehearsal.error.empty()) {
        json["steps"] = rehearsal.steps;
        json["drift"] = rehearsal.drift;
        json["smoke"] = rehearsal.smoke;
        json["way_back"] = {
            {"proven", rehearsal.downgrade_proven}, {"why_not", rehearsal.downgrade_failure}};
        const auto put_if_any = [&json](const char* key, const auto& values) {
            if (!values.empty()) {
                json["way_back"][key] = values;
            }
        };
        put_if_any("leftovers", rehearsal.leftovers);
        put_if_any("loses", rehearsal.downgrade_loses);
        put_if_any("proven_steps", rehearsal.proven_steps);
        json["replayed"] = rehearsal.replayed;
    } else {
        json["error"] = rehearsal.error;
    }
    json["rows"] = rehearsal.rows;
    json["backup"] = rehearsal.backup;
    json["restore_ms"] = rehearsal.restore_ms;
    json["plan"] = rehearsal.plan;
}

void from_json(const Json& json, Rehearsal& rehearsal) {
    take(json, "passed", rehearsal.passed);
    take(json, "error", rehearsal.error);
    take(json, "steps", rehearsal.steps);
    take(json, "drift", rehearsal.drift);
    take(json, "smoke", rehearsal.smoke);
    if (const auto back = json.find("way_back"); back != json.end()) {
        take(*back, "proven", rehearsal.downgrade_proven);
        take(*back, "why_not", rehearsal.downgrade_failure);
        take(*back, "leftovers", rehearsal.leftovers);
        take(*back, "loses", rehearsal.downgrade_loses);
        take(*back, "proven_steps", rehearsal.proven_steps);
    }
    take(json, "replayed", rehearsal.replayed);
    take(json, "rows", rehearsal.rows);
    take(json, "backup", rehearsal.backup);
    take(json, "restore_ms", rehearsal.restore_ms);
    take(json, "plan", rehearsal.plan);
}

}  // namespace tapline::change
