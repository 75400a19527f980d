#include "central/ops/plan/plan.hpp"

#include <algorithm>

#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/row_hash.hpp"

namespace tapline::change {

namespace {

/// Format 2 adds keeps_alembic. Other plans are still written as format 1, which has no number, so
/// that earlier releases can run them.
constexpr int newest_plan_format = 2;

template <typename Value>
void take(const Json& json, const char* key, Value& value) {
    if (const auto found = json.find(key); found != json.end()) {
        found->get_to(value);
    }
}

Json steps_json(const std::vector<PlannedStep>& steps) {
    Json list = Json::array();
    for (const PlannedStep& step : steps) {
        list.push_back({{"lineage", step.lineage}, {"id", step.id}, {"digest", step.digest}});
    }
    return list;
}

Json settings_json(const PlannedSettings& settings) {
    Json json{
        {"smoke", settings.smoke},
        {"freeze_role", settings.freeze_role},
        {"app_role", settings.app_role},
        {"gateway_role", settings.gateway_role}};
    if (!settings.page_role.empty()) {
        json["page_role"] = settings.page_role;
    }
    return json;
}

Json replayed_json(const std::vector<ReplayedPours>& replayed) {
    Json list = Json::array();
    for (const ReplayedPours& each : replayed) {
        list.push_back(
            {{"revision", each.revision},
             {"rows", each.rows},
             {"settled", each.settled},
             {"quarantined", each.quarantined},
             {"refused", each.refused},
             {"broken", each.broken}}
        );
    }
    return list;
}

}  // namespace

std::string digest_of(const Plan& plan) {
    Json what{
        {"cluster", plan.cluster},
        {"database", plan.database},
        {"stamp", plan.stamp},
        {"accept", plan.accept},
        {"begins_at", plan.begins_at},
        {"settings", settings_json(plan.settings)},
        {"steps", steps_json(plan.steps)}};
    // An older release computes another digest, so it refuses to run a plan that it would misread.
    if (plan.keeps_alembic) {
        what["keeps_alembic"] = true;
    }
    return to_hex(sha256(exact_json_text(what)));
}

bool is_outside_hold(const Plan& plan, const std::string& step, std::size_t statement) {
    const auto open = plan.outside_hold.find(step);
    return open != plan.outside_hold.end() && open->second.contains(statement);
}

bool is_blocked_by_lint(const Plan& plan) {
    return std::ranges::any_of(plan.findings, [](const Json& finding) {
        return finding.value("severity", "") == "block";
    });
}

bool brings_tapline(const Plan& plan) {
    const std::size_t lineages = plan.keeps_alembic ? 1 : 2;
    return plan.begins_at.size() == lineages && plan.begins_at.back().empty();
}

bool is_written(const Writes& writes, const std::string& name) {
    return std::any_of(writes.begin(), writes.end(), [&name](const auto& step) {
        return std::any_of(step.second.begin(), step.second.end(), [&name](const auto& table) {
            return name == table || name.starts_with(table + ".");
        });
    });
}

void to_json(Json& json, const Window& window) {
    json = {{"from", window.from}, {"until", window.until}};
}

void to_json(Json& json, const Plan& plan) {
    json = {
        {"title", plan.title},
        {"files", plan.files},
        {"target", plan.target},
        {"both_lineages", plan.both_lineages},
        {"own_tables", plan.own_tables},
        {"cluster", plan.cluster},
        {"database", plan.database},
        {"environment", plan.environment},
        {"window", plan.window},
        {"stamp", plan.stamp},
        {"accept", plan.accept},
        {"rows_before", plan.rows_before},
        {"begins_at", plan.begins_at},
        {"steps", steps_json(plan.steps)},
        {"findings", plan.findings},
        {"blockers", plan.blockers},
        {"database_bytes", plan.database_bytes},
        {"settings", settings_json(plan.settings)},
        {"writes", plan.writes},
        {"heads_text", plan.heads_text},
        {"digest", plan.digest}};
    // Without these members everything runs in the hold, as in the plans of earlier releases.
    if (plan.backup_outside_hold || !plan.outside_hold.empty() || !plan.kept_in_hold.empty()) {
        json["backup_outside_hold"] = plan.backup_outside_hold;
        json["outside_hold"] = plan.outside_hold;
        json["kept_in_hold"] = plan.kept_in_hold;
    }
    if (plan.keeps_alembic) {
        json["format"] = newest_plan_format;
        json["keeps_alembic"] = true;
    }
    if (!plan.conversion.empty()) {
        json["conversion"] = plan.conversion;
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
    take(json, "title", plan.title);
    take(json, "files", plan.files);
    take(json, "target", plan.target);
    take(json, "both_lineages", plan.both_lineages);
    take(json, "own_tables", plan.own_tables);
    take(json, "keeps_alembic", plan.keeps_alembic);
    take(json, "cluster", plan.cluster);
    take(json, "database", plan.database);
    take(json, "environment", plan.environment);
    if (const auto window = json.find("window"); window != json.end()) {
        take(*window, "from", plan.window.from);
        take(*window, "until", plan.window.until);
    }
    take(json, "stamp", plan.stamp);
    take(json, "accept", plan.accept);
    take(json, "rows_before", plan.rows_before);
    take(json, "begins_at", plan.begins_at);
    for (const Json& step : json.value("steps", Json::array())) {
        plan.steps.push_back({step.value("lineage", ""), step.at("id"), step.value("digest", "")});
    }
    take(json, "findings", plan.findings);
    take(json, "blockers", plan.blockers);
    take(json, "database_bytes", plan.database_bytes);
    if (const auto settings = json.find("settings"); settings != json.end()) {
        take(*settings, "smoke", plan.settings.smoke);
        take(*settings, "freeze_role", plan.settings.freeze_role);
        take(*settings, "app_role", plan.settings.app_role);
        take(*settings, "gateway_role", plan.settings.gateway_role);
        take(*settings, "page_role", plan.settings.page_role);
    }
    take(json, "conversion", plan.conversion);
    take(json, "writes", plan.writes);
    take(json, "backup_outside_hold", plan.backup_outside_hold);
    take(json, "outside_hold", plan.outside_hold);
    take(json, "kept_in_hold", plan.kept_in_hold);
    take(json, "heads_text", plan.heads_text);
    take(json, "digest", plan.digest);
}

void to_json(Json& json, const Rehearsal& rehearsal) {
    json = {{"passed", rehearsal.passed}};
    if (rehearsal.error.empty()) {
        Json& steps = json["steps"] = Json::array();
        for (const TimedStep& step : rehearsal.steps) {
            steps.push_back({{"id", step.id}, {"ms", step.ms}});
        }
        json["drift"] = rehearsal.drift;
        json["smoke"] = rehearsal.smoke;
        json["way_back"] = {
            {"proven", rehearsal.way_back_proven}, {"why_not", rehearsal.why_no_way_back}};
        json["replayed"] = replayed_json(rehearsal.replayed);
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
    for (const Json& step : json.value("steps", Json::array())) {
        rehearsal.steps.push_back({step.at("id"), step.at("ms")});
    }
    take(json, "drift", rehearsal.drift);
    take(json, "smoke", rehearsal.smoke);
    if (const auto back = json.find("way_back"); back != json.end()) {
        take(*back, "proven", rehearsal.way_back_proven);
        take(*back, "why_not", rehearsal.why_no_way_back);
    }
    for (const Json& each : json.value("replayed", Json::array())) {
        ReplayedPours& pours = rehearsal.replayed.emplace_back();
        take(each, "revision", pours.revision);
        take(each, "rows", pours.rows);
        take(each, "settled", pours.settled);
        take(each, "quarantined", pours.quarantined);
        take(each, "refused", pours.refused);
        take(each, "broken", pours.broken);
    }
    take(json, "rows", rehearsal.rows);
    take(json, "backup", rehearsal.backup);
    take(json, "restore_ms", rehearsal.restore_ms);
    take(json, "plan", rehearsal.plan);
}

}  // namespace tapline::change
