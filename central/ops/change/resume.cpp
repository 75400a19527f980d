#include "central/ops/change/resume.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/stages.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/author.hpp"
#include "central/ops/plan/checkout.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::change {

namespace {

/// The directory doesn't count, so approvals stay valid in another checkout.
bool is_same_plan(const Plan& left, const Plan& right) {
    return left.digest == right.digest && left.heads_text == right.heads_text &&
           left.environment == right.environment && left.findings == right.findings &&
           left.window == right.window && left.journals == right.journals;
}

void inherit_options(const Plan& plan, PlanRequest& request) {
    const auto inherit = [](auto& given, const auto& planned) {
        if (given.empty()) {
            given = planned;
        }
    };
    inherit(request.files, plan.files);
    inherit(request.target, plan.target);
    inherit(request.stamp, plan.stamp);
    inherit(request.accept, plan.accept);
    if (!request.by_deploy) {
        request.by_deploy = plan.by_deploy;
        request.journals = plan.journals;
    }
    if (request.from.empty() && request.until.empty()) {
        request.from = plan.window.from;
        request.until = plan.window.until;
    }
    request.only_own |= plan.begins_at.size() == 1 && is_own_upgrade(plan);
    request.keep_alembic = request.keep_alembic || (plan.keeps_alembic && request.files.empty());
}

bool has_same_options(pg::Session& session, const Change& open, const PlanRequest& request) {
    const Plan& plan = open.planned();
    // The window of a started change may be over, and then it can't be read again.
    const bool same_window = open.state >= State::running ||
                             Window{request.from, request.until} == plan.window ||
                             read_window(session, request.from, request.until) == plan.window;
    return same_window && request.files.empty() == plan.files.empty() &&
           request.target == plan.target && request.stamp == plan.stamp &&
           request.accept == plan.accept;
}

/// A repeated job must not reverse somebody's decision to roll back.
void refuse_during_rollback(const Change& open) {
    if (open.unfinished_rollback()) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format("the rollback of {} is unfinished", open.id),
            next_of(open, false)
        );
    }
}

Record replace_if_outdated(const ChangeContext& context, Record earlier, PlanRequest request) {
    const Settings& settings = context.settings;
    const Change open = fold(earlier);
    request.replaces = open.id;
    Planned planned = make_plan(context.connect, settings, settings.directory, request);
    if (is_same_plan(open.planned(), planned.plan)) {
        return earlier;
    }
    if (std::ranges::equal(
            open.planned().steps, planned.plan.steps, {}, &PlannedStep::id, &PlannedStep::id
        )) {
        planned.plan.title = open.planned().title;
    }
    earlier.add(EventKind::abandoned, {{"reason", "the plan is out of date and is replaced"}});
    context.run.reporter.say(open.id + " is out of date, so it is abandoned and planned again");
    return record_plan(context.connect, settings, settings.directory, planned);
}

}  // namespace

std::optional<Change> find_open_change(pg::Session& session, const std::string& directory) {
    const DatabaseIdentity database = identify(session);
    Plan plan;
    plan.cluster = database.cluster;
    plan.database = database.name;
    for (Change& change : changes_of_database(directory, plan)) {
        if (!is_over(change.state)) {
            return std::move(change);
        }
    }
    return std::nullopt;
}

Record plan_or_resume(const ChangeContext& context, PlanRequest request) {
    const Settings& settings = context.settings;
    pg::Session session(context.connect);
    const std::optional<Change> open = find_open_change(session, settings.directory);
    if (open && (request.title.empty() || open->planned().title == printable(request.title))) {
        refuse_during_rollback(*open);
        const Author author = change_author(settings);
        Record record(settings.directory, open->id, author);
        locate_revisions(record, request.files);
        inherit_options(fold(record).planned(), request);
        const bool is_own_draft = open->people.size() == 1 &&
                                  person_of(open->people.at("author").who) == person_of(author.who);
        if (open->state < State::running && (is_own_draft || !request.title.empty())) {
            return replace_if_outdated(context, std::move(record), request);
        }
        if (has_same_options(session, *open, request)) {
            return record;
        }
    }
    if (request.target.empty()) {
        request.target = "heads";
    }
    // This refuses if a change is open.
    const Planned planned = make_plan(context.connect, settings, settings.directory, request);
    return record_plan(context.connect, settings, settings.directory, planned);
}

}  // namespace tapline::change
