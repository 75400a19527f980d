#include "central/ops/change/impact/long_steps.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ops/change/impact/money_unit.hpp"
#include "central/ops/change/impact/settling_impact.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/rules_table.hpp"

namespace tapline::change {

namespace {

struct PlacedPiece {
    std::string step;
    revision::Piece piece;
    bool is_long = false;
    std::string hold_reason;

    [[nodiscard]] bool is_held() const { return !is_long || !hold_reason.empty(); }
};

/// It reads or writes a whole table without blocking writers.
bool is_long_piece(const revision::Section& section, const revision::Piece& piece) {
    if (piece.batch != nullptr) {
        return true;
    }
    for (std::size_t i = piece.first; i < piece.end; ++i) {
        const auto alone = revision::find_alone(section.statements[i].text);
        if (!alone || alone->kind == revision::AloneKind::detach_partition ||
            alone->kind == revision::AloneKind::add_enum_value ||
            alone->kind == revision::AloneKind::drop_index) {
            return false;
        }
    }
    return piece.first < piece.end;
}

/// Why settling mustn't see the states between the steps of a plan that has this revision.
std::string reason_to_hold_revision(
    revision::LineageName lineage, const revision::Revision& revision
) {
    if (lineage == revision::LineageName::tapline) {
        return revision.id + " changes tapline's own tables";
    }
    if (!revision::rules_table_sql(revision.upgrade).empty()) {
        return revision.id + " changes the settling rules";
    }
    const bool breaks = std::ranges::any_of(revision.upgrade.allowances, [](const auto& allowed) {
        return allowed.hazard == "breaks_clients" || allowed.hazard == "data_loss";
    });
    return breaks || revision.phase == revision::Phase::contract
               ? revision.id + " removes, renames or converts something that is in use"
               : "";
}

/// Steps of tapline's own lineage never rewrite pours, and are held anyway.
std::vector<std::string> app_statements(const preflight::DryRun& dry_run) {
    std::vector<std::string> texts;
    for (const preflight::DryRunStep& step : dry_run.steps) {
        if (step.lineage == revision::LineageName::tapline) {
            continue;
        }
        for (const preflight::DryRunStatement& statement : step.statements) {
            texts.push_back(statement.text.value_or(""));
        }
    }
    return texts;
}

/// One hold covers every batch step and everything between two pieces that need it.
void make_one_hold(std::vector<PlacedPiece>& all, const std::string& why) {
    const auto needs_it = [](const PlacedPiece& placed) {
        return placed.is_held() || placed.piece.batch != nullptr;
    };
    const auto end = std::find_if(all.rbegin(), all.rend(), needs_it).base();
    for (auto placed = std::ranges::find_if(all, needs_it); placed < end; ++placed) {
        placed->hold_reason = why;
    }
}

/// The next statement that needs the hold, SET DEFAULT say, relies on every row being filled.
void hold_behind_batches(std::vector<PlacedPiece>& all) {
    const auto end = std::find_if(all.rbegin(), all.rend(), [](const PlacedPiece& placed) {
                         return !placed.is_long;
                     }).base();
    bool behind_batch = false;
    for (auto placed = all.begin(); placed < end; ++placed) {
        if (behind_batch && placed->is_long) {
            placed->hold_reason =
                "the batch step before it would miss new pours; move it to the end";
        }
        behind_batch = placed->is_long && (behind_batch || placed->piece.batch != nullptr);
    }
}

}  // namespace

void place_long_steps(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const preflight::DryRun& statements,
    Plan& plan
) {
    const SettlingImpact impact = assess_settling_impact(session, app_statements(statements));
    for (const revision::PartStep& step : steps) {
        const revision::Revision& file = set[step.part].lineage.at(step.step.id);
        if (impact.updates_prices && impact.updates_balances) {
            warn_of_unconverted_history(session, file, plan);
        }
        if ((impact.updates_prices || impact.updates_balances) &&
            plan.settings.freeze_role.empty()) {
            warn_of_unfrozen_backend(session, file, plan);
        }
    }
    if (!impact.reason_to_hold_backup.empty()) {
        plan.kept_in_hold = {
            "the backup and every step run with taps on hold, because " +
            impact.reason_to_hold_backup};
        return;
    }
    plan.backup_outside_hold = true;
    std::vector<PlacedPiece> all;
    std::string indivisible;
    for (std::size_t i = 0; i < steps.size(); ++i) {
        const auto& lineage = set[steps[i].part];
        const revision::Revision& file = lineage.lineage.at(steps[i].step.id);
        if (indivisible.empty()) {
            indivisible = reason_to_hold_revision(lineage.name, file);
        }
        for (const auto& piece : revision::pieces_of(file, revision::Direction::upgrade)) {
            all.push_back({file.id, piece, is_long_piece(file.upgrade, piece), {}});
        }
    }
    if (std::ranges::all_of(all, &PlacedPiece::is_held)) {
        return;
    }
    // What one statement has converted may be right only at the end of the plan.
    if (indivisible.empty()) {
        indivisible = impact.reason_to_hold_steps;
    }
    hold_behind_batches(all);
    if (!indivisible.empty()) {
        make_one_hold(all, indivisible);
    }
    for (const PlacedPiece& placed : all) {
        for (std::size_t i = placed.piece.first; placed.is_long && i < placed.piece.end; ++i) {
            if (placed.is_held()) {
                plan.kept_in_hold.push_back(fmt::format(
                    "statement {} of {} runs with taps on hold, because {}",
                    i + 1,
                    placed.step,
                    placed.hold_reason
                ));
            } else {
                plan.outside_hold[placed.step].insert(i);
            }
        }
    }
}

std::vector<std::string> steps_that_pause(
    pg::Session& session, const revision::LineageSet& set, const Plan& plan
) {
    if (traits_of(plan).is_online || plan.steps.empty() ||
        !level::has(session, level::Feature::holds)) {
        return {};
    }
    std::vector<std::string> ids;
    std::vector<std::string> statements;
    std::vector<std::ptrdiff_t> step_of_statement;
    bool changes_rules = false;
    for (const revision::PartStep& step : steps_to_target(plan, set, plan.begins_at)) {
        if (set[step.part].name == revision::LineageName::app) {
            const revision::Section& upgrade = set[step.part].lineage.at(step.step.id).upgrade;
            changes_rules = changes_rules || !revision::rules_table_sql(upgrade).empty();
            for (const revision::Statement& statement : upgrade.statements) {
                statements.push_back(statement.text);
                step_of_statement.push_back(std::ssize(ids));
            }
        }
        ids.push_back(step.step.id);
    }
    // New rules may read tables that today's rules don't, so then every statement counts.
    const auto first = changes_rules ? std::optional<std::size_t>(0)
                                     : assess_settling_impact(session, statements).first_write;
    ids.erase(ids.begin(), first ? ids.begin() + step_of_statement.at(*first) : ids.end());
    return ids;
}

}  // namespace tapline::change
