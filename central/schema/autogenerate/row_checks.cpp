#include "central/schema/autogenerate/row_checks.hpp"

#include <algorithm>

#include "central/schema/autogenerate/comment.hpp"
#include "central/schema/autogenerate/model/mentions.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

bool has_hazard(const Step& step, lint::Hazard hazard) {
    return std::ranges::count(step.hazards, hazard, &lint::Finding::hazard) > 0;
}

/// What the existing rows get when a dropped column is added again.
enum class Refill { null, same_value, own_value };

Refill refill_of(const Schema& schema, const ObjectId& column) {
    const catalog::Attributes& attributes = schema.at(column).attributes;
    const auto varies = [](const std::string& word) {
        return word == "nextval" || word == "random" || word.starts_with("gen_random_") ||
               word.starts_with("uuid_generate_") || word.starts_with("uuidv");
    };
    if (attributes.contains("identity") || attributes.contains("generated") ||
        std::ranges::any_of(mentions_in(schema.value(column, "default")), varies)) {
        return Refill::own_value;
    }
    return attributes.contains("default") ? Refill::same_value : Refill::null;
}

/// Whether some of these columns are unique by a key that loses none of its own.
bool has_key_among(const Schema& before, const ObjectId& table, const ObjectIds& kept) {
    return std::ranges::any_of(before.dependencies, [&](const auto& key) {
        return before.at(key.first).of == table && before.is_unique(key.first) &&
               find_keyword(before.value(key.first, "definition"), "WHERE") == std::string::npos &&
               std::ranges::all_of(key.second, [&](const ObjectId& used) {
                   return kept.contains(used) || used.part_kind() != "column";
               });
    });
}

/// Whether this part of a table of `target` can't be created over the rows of `current`.
bool fails_over_rows(const Schema& target, const Schema& current, const ObjectId& object) {
    const Kind kind = node_of(target, object).kind;
    if (kind == Kind::column) {
        return !target.value(object, "not null").empty() &&
               refill_of(target, object) == Refill::null;
    }
    const std::string definition = target.value(object, "definition");
    if (!target.dependencies.contains(object) || definition.ends_with(" NOT VALID")) {
        return false;
    }
    std::set<Refill> refills;
    ObjectIds kept;
    bool has_lost_parent = false;
    for (const ObjectId& used : target.dependencies.at(object)) {
        if (!target.has(used) || node_of(target, used).kind != Kind::column) {
            continue;
        }
        if (target.at(used).of != target.at(object).of) {
            has_lost_parent |= !current.has(used);
        } else if (current.has(used)) {
            kept.insert(used);
        } else {
            refills.insert(refill_of(target, used));
        }
    }
    if (kind == Kind::foreign_key) {
        return has_lost_parent && !refills.contains(Refill::null);
    }
    const auto meets_null = [&](const char* words) {
        return refills.contains(Refill::null) && definition.find(words) != std::string::npos;
    };
    if (kind == Kind::check) {
        return meets_null(" IS NOT NULL") || meets_null("num_nonnulls(");
    }
    const bool repeats = refills == std::set{Refill::same_value} || meets_null(" IS NULL") ||
                         meets_null("NULLS NOT DISTINCT");
    return target.is_unique(object) && repeats &&
           !has_key_among(target, target.at(object).of, kept);
}

void add_row_failures(const Step& step, std::vector<Problem>& problems) {
    for (const lint::Finding& each : step.hazards) {
        if (each.hazard == lint::Hazard::fails_on_existing_rows ||
            each.hazard == lint::Hazard::breaks_function) {
            problems.push_back({revision::Direction::upgrade, step.object, each.message});
        }
    }
}

}  // namespace

void mark_irreversible(Chain& chain, const Schema& before, const Schema& wanted) {
    const auto main = std::ranges::find(chain, Stage::main, &StagePlan::stage);
    if (main == chain.end()) {
        return;
    }
    std::set<std::string> causes;
    for (const auto& [name, object] : before.objects) {
        if (wanted.has(object.of) && wanted.at(name).attributes != object.attributes &&
            !(wanted.has(name) && node_of(before, name).kind == Kind::column) &&
            fails_over_rows(before, wanted, name)) {
            causes.insert(name);
        }
    }
    for (const Step& step : main->downgrade.steps) {
        if (has_hazard(step, lint::Hazard::fails_on_existing_rows)) {
            causes.insert(step.object);
        }
    }
    if (!causes.empty()) {
        main->irreversible = plain(
            "a downgrade needs the deleted values for " +
            first_few(std::vector<std::string>(causes.begin(), causes.end()), 3)
        );
    }
}

std::vector<Problem> failures_on_rows(
    const Chain& chain, const Schema& before, const Schema& wanted
) {
    std::vector<Problem> problems;
    // Lint sees a column and its index in separate revisions.
    for (const auto& [name, object] : wanted.objects) {
        if (before.has(object.of) && !before.has(name) && wanted.is_unique(name) &&
            fails_over_rows(wanted, before, name)) {
            problems.push_back(
                {revision::Direction::upgrade,
                 name,
                 "every row gets the same value in the new column, so the key may not be unique"}
            );
        }
    }
    for (const StagePlan& stage : chain) {
        for (const Step& step : stage.upgrade.steps) {
            add_row_failures(step, problems);
        }
    }
    return problems;
}

revision::Phase phase_of(const StagePlan& stage) {
    revision::Phase phase = revision::Phase::expand;
    for (const Step& step : stage.upgrade.steps) {
        if (has_hazard(step, lint::Hazard::data_loss) ||
            has_hazard(step, lint::Hazard::breaks_clients)) {
            return revision::Phase::contract;
        }
        if (has_hazard(step, lint::Hazard::table_rewrite) ||
            has_hazard(step, lint::Hazard::whole_table_write)) {
            phase = revision::Phase::migrate;
        }
    }
    return phase;
}

}  // namespace tapline::draft
