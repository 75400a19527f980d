#include "central/schema/preflight/hazards.hpp"

#include <algorithm>
#include <ostream>
#include <tuple>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/sql/text.hpp"
#include "central/schema/lint/duration_hazards.hpp"
#include "central/schema/lint/lint.hpp"
#include "central/schema/lint/settling_rules.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/strings.hpp"

namespace tapline::preflight {

namespace {

void print_findings(const lint::Report& report, std::ostream& log) {
    for (const lint::Finding& finding : report.findings) {
        log << fmt::format(
            "{} line {}: {} {}: {}\n    {}\n",
            finding.file,
            finding.line,
            finding.severity == lint::Severity::block ? "refused," : "note,",
            lint::to_string(finding.hazard),
            finding.message,
            finding.safe_way
        );
    }
}

/// Reading or rewriting this much takes well below the default lock limit.
constexpr std::int64_t max_small_bytes = 8 << 20;

/// A table that doesn't exist yet has no size.
std::int64_t locked_bytes(const DryRunStep& step) {
    std::map<std::string, std::int64_t> tables;
    for (const auto& statement : step.statements) {
        for (const auto& lock : statement.locks) {
            tables[lock.table] = lock.stats ? lock.stats->bytes : 0;
        }
    }
    std::int64_t bytes = 0;
    for (const auto& [table, size] : tables) {
        bytes += size;
    }
    return bytes;
}

void allow_quick_locks(const revision::Revision& step, lint::Report& report) {
    const lint::DurationHazards hazards(step.upgrade);
    for (lint::Finding& finding : report.findings) {
        if (finding.file == step.file && finding.severity == lint::Severity::block &&
            hazards.contains(finding.hazard, finding.line)) {
            finding.severity = lint::Severity::warn;
            finding.message += "; production allows that only below lock_limit_ms";
        }
    }
}

}  // namespace

std::vector<bar::StoredRules> stored_rules_at(
    const revision::LineageSet& set, const revision::AppliedHeads& applied
) {
    std::vector<bar::StoredRules> stored;
    for (std::size_t i = 0; i < set.size(); ++i) {
        const revision::IdSet applied_ids = set[i].lineage.with_ancestors(applied[i]);
        for (const revision::Revision& revision : set[i].lineage.revisions()) {
            if (applied_ids.contains(revision.id)) {
                std::ignore = lint::follow_settling_rules(stored, revision, {});
            }
        }
    }
    return stored;
}

lint::Catalog catalog_at(const revision::LineageSet& set, const revision::AppliedHeads& applied) {
    std::vector<const revision::Revision*> revisions;
    std::string key;
    for (std::size_t i = 0; i < set.size(); ++i) {
        const revision::IdSet applied_ids = set[i].lineage.with_ancestors(applied[i]);
        for (const revision::Revision& revision : set[i].lineage.revisions()) {
            if (applied_ids.contains(revision.id)) {
                revisions.push_back(&revision);
                key += revision.file + '\0' + revision::digest(revision);
            }
        }
    }
    // The plan and the gates of one change ask for the same catalog eight times.
    thread_local std::pair<std::string, lint::Catalog> last;
    if (last.first != key) {
        lint::Catalog catalog;
        for (const revision::Revision* revision : revisions) {
            lint::apply(catalog, revision->upgrade, revision->file);
            catalog.mark_in_use();
        }
        last = {std::move(key), std::move(catalog)};
    }
    return last.second;
}

nlohmann::ordered_json lint_json(const lint::Report& report) {
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    for (const lint::Finding& finding : report.findings) {
        list.push_back(
            {{"file", finding.file},
             {"line", finding.line},
             {"hazard", lint::to_string(finding.hazard)},
             {"severity", lint::to_string(finding.severity)},
             {"object", finding.object},
             {"lock", lint::to_string(finding.lock)},
             {"message", finding.message},
             {"safe_way", finding.safe_way}}
        );
    }
    return {{"findings", list}};
}

lint::Report upgrade_findings(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
) {
    // A lineage that begins has no rows and nobody who waits.
    const bool any_in_use = std::any_of(steps.begin(), steps.end(), [&](const auto& step) {
        return !applied[step.part].empty();
    });
    if (!any_in_use) {
        return {};
    }
    lint::Catalog catalog = catalog_at(set, applied);
    std::vector<bar::StoredRules> rules = stored_rules_at(set, applied);
    lint::Report report;
    for (const revision::PartStep& step : steps) {
        const revision::Revision& revision = set[step.part].lineage.at(step.step.id);
        lint::Report revision_report = lint::lint_revision(catalog, revision);
        revision_report.append(lint::follow_settling_rules(rules, revision, catalog));
        if (!applied[step.part].empty()) {
            report.append(std::move(revision_report));
        }
    }
    // The downgrades aren't about to run.
    std::erase_if(report.findings, [](const lint::Finding& finding) {
        return finding.direction != revision::Direction::upgrade;
    });
    return report;
}

void refuse_hazards(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps,
    std::ostream& log,
    pg::Session* session
) {
    lint::Report report = upgrade_findings(set, applied, steps);
    if (session != nullptr && report.blocks()) {
        const auto planned = dry_run(*session, set, {applied, steps}).steps;
        for (std::size_t i = 0; i < steps.size(); ++i) {
            if (locked_bytes(planned.at(i)) <= max_small_bytes) {
                allow_quick_locks(set[steps[i].part].lineage.at(steps[i].step.id), report);
            }
        }
    }
    print_findings(report, log);
    if (!report.blocks()) {
        return;
    }
    const auto blocking =
        std::ranges::count(report.findings, lint::Severity::block, &lint::Finding::severity);
    throw Error(
        ErrorKind::refused,
        "lint",
        fmt::format("the steps to run contain {} to a live database", counted(blocking, "hazard")),
        "nothing was changed; rewrite these steps the safe way shown above, or allow a hazard with "
        "`-- tapline: allow <hazard>: <reason>` before its statement"
    );
}

std::vector<std::string> dropped_tables(
    lint::Catalog& catalog, const revision::DatabaseLineage& lineage, const revision::Step& step
) {
    const revision::Revision& revision = lineage.lineage.at(step.id);
    // Rows of ours have guards of their own.
    const bool is_app = lineage.name == revision::LineageName::app;
    const lint::Report report = lint::lint_section(
        catalog, revision.downgrade, {revision.file, revision::Direction::downgrade}
    );
    catalog.mark_in_use();
    std::vector<std::string> tables;
    for (const lint::Finding& finding : report.findings) {
        for (const std::string& table : finding.emptied_tables) {
            const std::size_t dot = table.find('.');
            tables.push_back(
                dot == std::string::npos
                    ? sql::quote(table)
                    : sql::quote(sql::Name{table.substr(0, dot), table.substr(dot + 1)})
            );
        }
    }
    return is_app ? tables : std::vector<std::string>{};
}

void refuse_row_losses(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
) {
    // One step is checked by the runner's guard, in its own transaction.
    if (steps.size() < 2) {
        return;
    }
    lint::Catalog catalog = catalog_at(set, applied);
    std::vector<std::string> non_empty;
    for (const revision::PartStep& step : steps) {
        const revision::SqlSettings settings =
            revision::settings_of(set[step.part].name, set[step.part].lineage.at(step.step.id));
        const pg::Transaction with_search_path(session, revision::user_settings_sql(settings));
        for (const std::string& table : dropped_tables(catalog, set[step.part], step.step)) {
            const pg::Result name = session.query("SELECT to_regclass($1)::text", table);
            if (!name[0].is_null(0) &&
                session.boolean(fmt::format("SELECT EXISTS (SELECT 1 FROM {})", name[0].text(0)))) {
                non_empty.push_back(fmt::format("{} ({})", table, step.step.id));
            }
        }
    }
    if (!non_empty.empty()) {
        throw Error(
            ErrorKind::refused,
            "rows_would_go",
            fmt::format("this would drop tables that hold rows: {}", joined(non_empty)),
            "nothing was changed; take a backup, and if you accept losing the rows, run this again "
            "with --discard-rows"
        );
    }
}

}  // namespace tapline::preflight
