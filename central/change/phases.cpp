#include "central/change/phases.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/backup/take.hpp"
#include "central/change/notice.hpp"
#include "central/change/way_back.hpp"
#include "central/rekey/files.hpp"
#include "central/rekey/retreat.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

bool has_step(const Plan& plan, const std::string& id) {
    return std::ranges::count(plan.steps, id, &PlannedStep::id) > 0;
}

const std::string& start_of(const Plan& plan) {
    return plan.begins_at.front().front();
}

/// Taps are served during a rollback of phases, so its index builds must leave them a core.
class OpenBar final : public revision::Company {
    bool before_piece(const std::string& /*step*/, std::size_t /*statement*/) override {
        return true;
    }

    void after_page(std::chrono::microseconds /*took*/) override {}

    void before_last_pages() override {}
};

void retreat_to(const Site& site, const Plan& plan, const std::string& target) {
    OpenBar bar;
    revision::RunOptions run = site.run;
    run.company = &bar;
    run.discard_rows = true;  // of the maps, which the caller has looked at
    rekey::retreat(planned_files(plan), run, target);
}

void require_no_drift(const Site& site, const Plan& plan) {
    if (const auto drift = drift_of(planned_files(plan), plan, site.connect); !drift.empty()) {
        throw Error(
            ErrorKind::data,
            "drift",
            "the phases were rolled back, but the schema differs from its revisions: " +
                drift.front(),
            "`tapline-central check --sql` drafts the repair"
        );
    }
}

void refuse_to_lose_keys(pg::Session& session, const rekey::Conversion& conversion) {
    if (const std::int64_t chosen = rekey::chosen_keys(session, conversion); chosen > 0) {
        const bool only_maps =
            rekey::step_before(rekey::position_of(session), 0) == conversion.steps().front();
        throw Error(
            ErrorKind::refused,
            "would_be_lost",
            fmt::format(
                "dropping the key maps would lose {} uuids that programs chose; their rows would "
                "stay",
                chosen
            ),
            fmt::format(
                "{}. To accept the loss, add --lose {}",
                only_maps ? "only the maps are left; to keep them, copy them elsewhere first, or "
                            "resume the conversion with `change run`"
                          : "--phases current keeps the maps",
                conversion.schema()
            )
        );
    }
}

}  // namespace

void place_phases(
    const revision::LineageSet& set, const std::vector<revision::PartStep>& steps, Plan& plan
) {
    OpenStatements all;
    for (const revision::PartStep& step : steps) {
        const revision::Revision& file = set[step.part].lineage.at(step.step.id);
        if (!rekey::is_generated_phase(file)) {
            return;
        }
        for (std::size_t i = 0; i < file.upgrade.statements.size(); ++i) {
            all[file.id].insert(i);
        }
    }
    if (steps.empty() || plan.begins_at.front().size() != 1) {
        return;
    }
    plan.conversion = rekey::read_step_name(steps.front().step.id)->conversion;
    plan.outside_hold = std::move(all);
    plan.backup_outside_hold = true;
    plan.kept_in_hold.clear();
    // Whatever a restore finds changed in an old column is somebody else's, and has to be listed.
    plan.writes.clear();
}

void take_conversion_back(
    const Site& site, const Change& change, const std::vector<std::string>& lose
) {
    const Plan& plan = change.planned();
    pg::Session session(site.connect);
    const rekey::Conversion conversion = rekey::position_of(session).conversion;
    if (const std::string maps = conversion.steps().front();
        has_step(plan, maps) && !has_item(lose, conversion.schema())) {
        refuse_to_lose_keys(session, conversion);
        retreat_to(site, plan, maps);
        refuse_to_lose_keys(session, conversion);  // only now can no program add one
    }
    retreat_to(site, plan, start_of(plan));
    end_hold(site.connect, "change " + change.id);  // of a killed run with --hold-all
    require_no_drift(site, plan);
}

void take_phases_back(
    const Site& site,
    Record& record,
    const std::string& target,
    const std::string& why,
    bool after_later_change
) {
    const Plan plan = fold(record.id(), record.events()).planned();
    pg::Session session(site.connect);
    if (const WayBack way = choose_way_back(session, record, false); way.way == Way::restore) {
        throw Error(
            ErrorKind::refused,
            "no_way_back",
            fmt::format("change {} can't be rolled back phase by phase: {}", record.id(), way.why),
            "run `tapline-central change recover` to restore the change's backup"
        );
    }
    const bool partly = has_step(plan, target);
    record.add("recovering", {{"way", "downgrade"}, {"why", why}, {"to", target}});
    const std::string heads = backup::heads_of(session);
    const std::string half_done = half_done_step(session);
    try {
        retreat_to(site, plan, partly ? target : start_of(plan));
    } catch (const Error& error) {
        if (!after_later_change && is_untouched(site.connect, heads, half_done)) {
            record.add("stays", {{"why", without_rows(error.what())}});
        }
        throw;
    }
    end_hold(site.connect, "change " + record.id());
    require_no_drift(site, plan);
    const std::string message = fmt::format("{}{}: {}", stepped_back_words, target, why);
    if (partly) {
        record.add("stepped_back", {{"to", target}, {"message", message}});
    } else {
        record.add("recovered", {{"way", "downgrade"}});
        announce(site.connect, record);
    }
    notify(site.settings, record, partly ? "failed" : "recovered", partly ? message : why);
}

PhasesBack find_phases(
    pg::Session& session, const Record& record, std::size_t count, const std::string& why
) {
    const Change change = fold(record.id(), record.events());
    const Plan& plan = change.planned();
    const auto refuse = [&](const char* reason) {
        return Error(
            ErrorKind::refused,
            "no_such_phase",
            fmt::format("--phases doesn't apply to {}: {}", record.id(), reason),
            "nothing was changed; leave out --phases to roll back the whole change"
        );
    };
    const auto position = plan.conversion.empty() ? std::nullopt : rekey::find_position(session);
    // A repeated command must end where the killed one would have, and not further down. The
    // target of another command, or of the watch, may be much further down than this one asks for.
    const Json& cut = change.unfinished_rollback();
    const std::string begun =
        cut.is_object() && cut.value("why", "") == why ? cut.value("to", "") : "";
    if (!position || (begun.empty() && !has_step(plan, rekey::step_before(*position, 0)))) {
        throw refuse("the change hasn't applied any generated phase of a key conversion");
    }
    const std::string target = begun.empty() ? rekey::step_before(*position, count) : begun;
    if (begun.empty() && target == rekey::step_before(*position, 0)) {
        throw refuse("only the conversion's key maps are left");
    }
    if (has_step(plan, target) || target == start_of(plan)) {
        return {target, ""};
    }
    for (const Change& other : changes_of_database(record.directory().parent_path(), plan)) {
        if (other.state == State::closed && other.planned().conversion == plan.conversion &&
            has_step(other.planned(), start_of(plan))) {
            return {target, other.id};
        }
    }
    throw refuse("the previous change doesn't consist of phases of this conversion");
}

}  // namespace tapline::change
