#include "central/ops/deploy/steps.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ingest/rollout/removals.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

Step fleet_step(const revision::Revision& required) {
    return {
        .kind = StepKind::fleet,
        .target = required.id,
        .removed = retired_names(required),
        .needs_updated_taps = !revision::retired_column(required).empty()};
}

class StepPlanner {
  public:
    StepPlanner(const rollout::Publication& files, State state)
        : files_(files),
          journal_(files.revisions.lineage),
          state_(std::move(state)),
          released_before_(state_.released) {}

    std::vector<Step> plan() {
        add_own_schema();
        while (add_app(false) || add_journals() || add_app(true) || add_alembic()) {
        }
        add_retirements();
        if (state_.released < files_.count ||
            (state_.manages_app && !pending(files_.app).empty())) {
            throw Error(
                ErrorKind::usage,
                "requirement_cycle",
                "the remaining revisions wait for each other, or for one that has no file",
                "check their headers Requires Central and Requires Journal"
            );
        }
        add_alembic_gate();
        return std::move(steps_);
    }

  private:
    [[nodiscard]] std::vector<std::string> pending(const revision::Lineage& lineage) const {
        std::vector<std::string> ids;
        for (const revision::Revision& file : lineage.revisions()) {
            if (!state_.applied.contains(file.id)) {
                ids.push_back(file.id);
            }
        }
        return ids;
    }

    void add_postgresql(const std::string& target, const std::vector<std::string>& ids) {
        Step step{StepKind::postgresql, target, ids};
        // An empty database has no clients that a contract could break.
        for (const std::string& id : state_.applied.empty() ? std::vector<std::string>() : ids) {
            const revision::Revision& file = *find_file(files_, step, id);
            step.is_contract = step.is_contract || file.phase == revision::Phase::contract;
            if (const revision::Revision* required = journal_.find(file.requires_journal)) {
                steps_.push_back(fleet_step(*required));
            }
        }
        state_.applied.insert(ids.begin(), ids.end());
        steps_.push_back(std::move(step));
    }

    /// Installs tapline. Its later revisions are applied before anything is planned.
    void add_own_schema() {
        std::vector<std::string> ids = pending(files_.tapline);
        if (ids.size() == files_.tapline.revisions().size() && !files_.app.empty() &&
            files_.count == 0 && !revision::can_install_tapline(files_.app, files_.tapline)) {
            return;
        }
        if (state_.applied.empty() && state_.manages_app) {
            const auto app = pending(files_.app);
            ids.insert(ids.begin(), app.begin(), app.end());
            add_postgresql("heads", ids);
        } else if (!ids.empty()) {
            add_postgresql(ids.back(), ids);
        }
    }

    bool add_app(bool with_contracts) {
        const revision::Lineage& app = files_.app;
        std::vector<std::string> ids = pending(app);
        std::vector<std::string> waiting;
        for (const std::string& id : ids) {
            const std::string& required = app.at(id).requires_journal;
            const bool lacks_journal = journal_.find(required) != nullptr &&
                                       journal_.position(required) >= state_.released;
            if (app.at(id).phase == revision::Phase::contract &&
                (!with_contracts || lacks_journal || revision::is_side_contract(app, id))) {
                waiting.push_back(id);
            }
        }
        const revision::IdSet blocked = app.with_descendants(waiting);
        std::erase_if(ids, [&](const std::string& id) { return blocked.contains(id); });
        if (ids.empty() || !state_.manages_app) {
            return false;
        }
        if (!blocked.empty()) {
            // A change has one target, so another branch becomes the next step.
            const revision::IdSet branch = app.with_ancestors({ids.back()});
            std::erase_if(ids, [&](const std::string& id) { return !branch.contains(id); });
        }
        add_postgresql(blocked.empty() ? "heads" : ids.back(), ids);
        return true;
    }

    bool add_journals() {
        Step step{StepKind::journals, ""};
        for (; state_.released < files_.count; ++state_.released) {
            const revision::Revision& file = journal_.revisions()[state_.released];
            const auto removed = rollout::removed_names(file.upgrade);
            // The taps' next program may need the new columns before it can give up the old ones.
            const bool needs_new_program = !removed.empty() && !step.revisions.empty();
            if (needs_new_program || (!file.requires_central.empty() &&
                                      !state_.applied.contains(file.requires_central))) {
                break;
            }
            step.target = file.id;
            step.revisions.push_back(file.id);
            step.removed.insert(step.removed.end(), removed.begin(), removed.end());
        }
        if (!step.revisions.empty()) {
            steps_.push_back(step);
        }
        return !step.revisions.empty();
    }

    void add_retirements() {
        for (const revision::Revision& file : journal_.revisions()) {
            const bool is_due = !state_.manages_app && !state_.dropped.contains(file.id);
            if (is_due && !revision::retired_column(file).empty()) {
                add_retirement_gate(file);
            }
        }
        for (const std::string& id :
             state_.manages_app ? pending(files_.app) : std::vector<std::string>()) {
            const revision::Revision* file = journal_.find(files_.app.at(id).requires_journal);
            if (file != nullptr && revision::is_side_contract(files_.app, id) &&
                state_.applied.contains(files_.app.at(id).revises.front())) {
                add_retirement_gate(*file);
                steps_.push_back(
                    {StepKind::postgresql, id, {id}, true, {}, true, steps_.back().is_left_over}
                );
                state_.applied.insert(id);
            }
        }
    }

    void add_retirement_gate(const revision::Revision& file) {
        Step& step = steps_.emplace_back(fleet_step(file));
        step.is_retirement = true;
        step.is_left_over = journal_.position(file.id) < released_before_;
    }

    /// Alembic's contracts don't wait for the fleet, so the operator is told when they may run.
    void add_alembic_gate() {
        for (std::size_t i = state_.released; !state_.manages_app && i > gated_; --i) {
            const revision::Revision& file = journal_.revisions()[i - 1];
            if (auto removed = rollout::removed_names(file.upgrade);
                !removed.empty() && !state_.dropped.contains(file.id)) {
                steps_.push_back(
                    {.kind = StepKind::fleet, .target = file.id, .removed = std::move(removed)}
                );
                gated_ = i;
            }
        }
    }

    bool add_alembic() {
        if (state_.manages_app || state_.released == files_.count) {
            return false;
        }
        add_alembic_gate();
        const std::string& id = journal_.revisions()[state_.released].requires_central;
        steps_.push_back({StepKind::alembic, id});
        state_.applied.insert(id);
        return true;
    }

    const rollout::Publication& files_;
    const revision::Lineage& journal_;
    State state_;
    std::size_t released_before_;
    std::size_t gated_ = 0;
    std::vector<Step> steps_;
};

}  // namespace

const char* to_string(StepKind kind) noexcept {
    constexpr const char* names[] = {"postgresql", "alembic", "journals", "fleet"};
    return names[static_cast<std::size_t>(kind)];
}

std::vector<Step> plan_steps(const rollout::Publication& files, State state) {
    return StepPlanner(files, std::move(state)).plan();
}

std::vector<std::string> pending_journal_revisions(
    const rollout::Publication& files, std::size_t released
) {
    std::vector<std::string> messages;
    for (const Step& step : plan_steps(
             {files.revisions, files.count, {}, files.tapline},
             {.released = released, .manages_app = false}
         )) {
        for (const std::string& id :
             step.kind == StepKind::journals ? step.revisions : std::vector<std::string>()) {
            const std::string& message = find_file(files, step, id)->message;
            messages.push_back(printable(message.empty() ? id : message));
        }
    }
    return messages;
}

std::vector<std::string> retired_names(const revision::Revision& file) {
    std::vector<std::string> names = rollout::removed_names(file.upgrade);
    if (const std::string column = revision::retired_column(file);
        names.empty() && !column.empty()) {
        names.push_back("pours." + column);
    }
    return names;
}

std::string removal_warnings(const rollout::Publication& files, const State& state) {
    std::string text;
    const revision::Revision* removal = nullptr;
    const auto& journal = files.revisions.lineage.revisions();
    for (std::size_t i = 0; i < journal.size(); ++i) {
        if (removal != nullptr && i >= state.released &&
            !rollout::added_columns(journal[i].upgrade).empty()) {
            text += fmt::format(
                "warning: a tap gets {} only after it has dropped {}, which an older card may "
                "never do. `revision --drop-column` leaves the column in the journals instead\n",
                journal[i].file,
                printable(joined(rollout::removed_names(removal->upgrade)))
            );
            removal = nullptr;
        }
        removal = rollout::removed_names(journal[i].upgrade).empty() ? removal : &journal[i];
    }
    for (const revision::Revision& file : files.app.revisions()) {
        const auto& children = files.app.children(file.id);
        const revision::Revision* required = files.revisions.lineage.find(file.requires_journal);
        // `--drop-column` puts its contract on the main line only if a backend needs a single head.
        if (required != nullptr && revision::retired_column(*required).empty() &&
            !children.empty() && !file.revises.empty() && !state.applied.contains(file.id)) {
            text += fmt::format(
                "warning: {} follows the contract {}, so it too waits for every tap. If no "
                "database has it yet, write `Revises: {}` in it, "
                "and add the line `-- Retired Column: NAME` to the contract's upgrade\n",
                files.app.at(children.front()).file,
                file.id,
                joined(file.revises)
            );
        }
    }
    return text;
}

const revision::Revision* find_file(
    const rollout::Publication& files, const Step& step, const std::string& id
) {
    if (step.kind == StepKind::journals) {
        return files.revisions.lineage.find(id);
    }
    return files.app.find(id) != nullptr ? files.app.find(id) : files.tapline.find(id);
}

}  // namespace tapline::deploy
