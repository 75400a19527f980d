#include "central/schema/alembic_import/steps.hpp"

#include <string>

#include "central/schema/alembic_import/traceback.hpp"

namespace tapline::alembic {

namespace {

Half half_of(const AlembicRevision& facts, const Rendered& output, revision::Direction direction) {
    const auto entry = output.steps.find({direction, facts.id});
    if (entry == output.steps.end()) {
        return {{}, "Alembic's --sql output doesn't contain this step", {}};
    }
    const RenderedStep& step = entry->second;
    if (step.traceback.empty()) {
        return step.problem.empty() ? Half{step.pieces, {}, {}} : Half{{}, step.problem, {}};
    }
    const ChildEnd failure{1, {}, step.traceback};
    const std::string reason = reason_of(failure, facts.path);
    if (direction == revision::Direction::downgrade && raised_by_author(failure, facts.path)) {
        return {{}, {}, reason};
    }
    return {{}, reason, {}};
}

}  // namespace

Imported choose_sql(
    const AlembicRevision& facts, const Rendered& offline, const Rendered& recorded
) {
    const StepName name{revision::Direction::upgrade, facts.id};
    Imported imported{
        facts,
        half_of(facts, offline, revision::Direction::upgrade),
        half_of(facts, offline, revision::Direction::downgrade)};
    if (!recorded.steps.contains(name)) {
        return imported;
    }
    Half& upgrade = imported.upgrade;
    const Half online = half_of(facts, recorded, revision::Direction::upgrade);
    if (!online.problem.empty()) {
        if (!upgrade.problem.empty() && upgrade.problem != online.problem) {
            upgrade.problem += "; on an empty database: " + online.problem;
        }
    } else if (!upgrade.problem.empty()) {
        upgrade = {online.pieces, "it needs a database; offline: " + upgrade.problem, {}, true};
    } else if (recorded.steps.at(name).queries > offline.steps.at(name).queries) {
        // On empty tables the verification wouldn't notice that the rows aren't migrated.
        upgrade = {online.pieces, "it reads the database, and skips that offline", {}, true};
    }
    return imported;
}

}  // namespace tapline::alembic
