#include "central/ingest/rollout/control.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <set>
#include <string_view>

#include <fmt/format.h>

#include "central/db/compat/blockers.hpp"
#include "central/db/compat/lock.hpp"
#include "central/ingest/rollout/removals.hpp"
#include "central/ingest/rollout/store.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/title.hpp"
#include "common/strings.hpp"

namespace tapline::rollout {

namespace {

constexpr std::string_view durable_commit_sql = "SET LOCAL synchronous_commit = on";

constexpr std::string_view insert_rollout_sql = R"sql(
INSERT INTO tapline.rollout (rollout_id, target, is_rollback, all_devices, devices, when_closed, started_by)
SELECT coalesce(max(rollout_id), 0) + 1, $1, $2, $3, $4::text[], $5, $6 FROM tapline.rollout
)sql";

constexpr std::string_view extend_rollout_sql = R"sql(
UPDATE tapline.rollout SET all_devices = all_devices OR $2, when_closed = when_closed OR $3,
    devices = ARRAY(SELECT DISTINCT unnest(devices || $4::text[])),
    skipped = ARRAY(SELECT unnest(skipped) EXCEPT SELECT unnest($5::text[]))
WHERE rollout_id = $1
)sql";

constexpr std::string_view pause_rollouts_sql = R"sql(
UPDATE tapline.rollout SET paused_at = clock_timestamp(), paused_by = $1, pause_reason = $2
WHERE ended_at IS NULL AND paused_at IS NULL
)sql";

constexpr std::string_view resume_rollouts_sql = R"sql(
UPDATE tapline.rollout SET paused_at = NULL, paused_by = NULL, pause_reason = NULL, failed_device = NULL,
    resumed_at = clock_timestamp(), skipped = ARRAY(SELECT DISTINCT unnest(skipped || $1::text[]))
WHERE ended_at IS NULL
)sql";

/// The contract lock keeps the minimum and the heads of `app` from changing until the commit.
Plan lock_plan(pg::Session& session) {
    session.set_local_timeouts(std::chrono::seconds(30), std::chrono::seconds(60));
    session.query("SELECT pg_advisory_xact_lock_shared($1::bigint)", compat::lock_key);
    lock_rollouts(session);
    return read_plan(session);
}

const Rollout& newest_rollout(const Plan& plan) {
    if (plan.rollouts.empty()) {
        throw Error(
            ErrorKind::refused,
            "no_rollout",
            "no rollout has been started",
            "start one: `tapline-central rollout start --device NAME`"
        );
    }
    return plan.rollouts.front();
}

/// The stage's named devices and those of its bars, as an SQL array.
std::string resolve_devices(pg::Session& session, Stage stage) {
    const std::vector<JournalState> journals = read_journals(session);
    std::set<std::string> known;
    for (const JournalState& journal : journals) {
        known.insert(journal.bar);
    }
    for (std::string& name : stage.bars) {
        name = known_spelling(name, {known.begin(), known.end()});
    }
    std::set<std::string> devices;
    std::set<std::string> bars;
    for (const JournalState& journal : journals) {
        const bool in_bar = !journal.bar.empty() && std::ranges::contains(stage.bars, journal.bar);
        if (in_bar) {
            bars.insert(journal.bar);
        }
        if (in_bar || std::ranges::contains(stage.devices, journal.device)) {
            devices.insert(journal.device);
        }
    }
    for (const std::string& name : stage.devices) {
        if (!devices.contains(name)) {
            throw Error(
                ErrorKind::usage,
                "unknown_controller",
                fmt::format("no active device is named '{}'", printable(name)),
                "`tapline-central devices` lists the devices; pending, retired and revoked ones "
                "take "
                "no part"
            );
        }
    }
    for (const std::string& name : stage.bars) {
        if (!bars.contains(name)) {
            throw Error(
                ErrorKind::usage,
                "unknown_bar",
                fmt::format("no active device is in a bar named '{}'", printable(name)),
                "`tapline-central bars list` shows the bars and their devices"
            );
        }
    }
    return pg::array_literal(devices);
}

std::string describe_stage(const Stage& stage) {
    std::vector<std::string> parts = stage.devices;
    for (const std::string& name : stage.bars) {
        parts.push_back("bar " + name);
    }
    if (stage.all_devices) {
        parts.emplace_back("all devices");
    }
    return joined(parts) + (stage.when_closed ? ", while closed" : "") +
           (stage.taps_updated ? ", taps updated" : "");
}

void end_rollout(pg::Session& session, const Rollout& rollout) {
    session.query(
        "UPDATE tapline.rollout SET ended_at = clock_timestamp() WHERE rollout_id = $1", rollout.id
    );
}

/// Stops the rollouts of revisions above `ordinal`. One that runs on all devices goes on with the
/// lower target, so that new devices still get the revisions that remain.
void limit_rollouts(pg::Session& session, const Plan& plan, std::size_t ordinal) {
    for (const Rollout& rollout : plan.rollouts) {
        if (plan.ordinal_of(rollout.target) <= ordinal) {
            continue;
        }
        if (rollout.is_rollback || !rollout.all_devices || rollout.pause || ordinal == 0) {
            end_rollout(session, rollout);
        } else {
            session.query(
                "UPDATE tapline.rollout SET target = $2 WHERE rollout_id = $1",
                rollout.id,
                plan.id_at(ordinal)
            );
        }
    }
}

/// Before a rollout to `ordinal` starts. Only the newest rollout to all devices stays in force, and
/// a rollback that doesn't contradict the new target.
void end_superseded(
    pg::Session& session, const Plan& plan, std::size_t ordinal, const Stage& stage
) {
    bool has_fallback = false;
    for (const Rollout& rollout : plan.rollouts) {
        const auto target = plan.ordinal_of(rollout.target);
        if (rollout.is_rollback && target >= ordinal) {
            continue;
        }
        const bool restarts = target == ordinal && (stage.all_devices || rollout.pause);
        if (rollout.is_rollback || !rollout.all_devices || restarts || has_fallback) {
            end_rollout(session, rollout);
            continue;
        }
        if (target > ordinal) {
            throw Error(
                ErrorKind::refused,
                "below_target",
                fmt::format(
                    "the later revision {} is already rolled out to all devices", rollout.target
                ),
                fmt::format(
                    "update your files, or go back with `tapline-central rollout rollback {}`",
                    plan.id_at(ordinal)
                )
            );
        }
        if (rollout.pause) {
            throw Error(
                ErrorKind::refused,
                "rollout_paused",
                fmt::format("the rollout of {} to all devices is paused", rollout.target),
                "see why with `tapline-central rollout status`, then resume it or roll it back"
            );
        }
        has_fallback = true;
    }
}

void require_reversible(pg::Session& session, const Plan& plan, std::size_t ordinal) {
    const auto journals = read_journals(session);
    for (std::size_t i = ordinal; i < plan.chain.size(); ++i) {
        for (const JournalState& journal : journals) {
            if (plan.chain[i].irreversible && applied_ordinal(plan, journal) > i) {
                throw Error(
                    ErrorKind::refused,
                    "irreversible",
                    fmt::format(
                        "{} has no downgrade, and {} has applied it",
                        plan.chain[i].id,
                        journal.device
                    ),
                    "stop the rollout with `tapline-central rollout pause`, and correct it with a "
                    "new revision"
                );
            }
        }
    }
}

/// A repeated deploy script must not spread a revision that has failed. The rollouts of replaced
/// files have already ended.
void refuse_after_failure(const Plan& plan) {
    for (const Rollout& rollout : plan.rollouts) {
        if (!rollout.is_rollback && rollout.pause && !rollout.pause->failed_device.empty()) {
            throw Error(
                ErrorKind::refused,
                "rollout_paused",
                fmt::format(
                    "the rollout of {} is paused because {} failed",
                    rollout.target,
                    rollout.pause->failed_device
                ),
                "see why with `tapline-central rollout status`, then correct the revision's file, "
                "resume the rollout or roll it back"
            );
        }
    }
}

/// A rollback already covers every device that wasn't skipped.
void refuse_extended_rollback(const Rollout& rollback, const Stage& stage) {
    const auto is_included = [&](const std::string& device) { return rollback.includes(device); };
    if (stage.all_devices || !stage.bars.empty() ||
        std::any_of(stage.devices.begin(), stage.devices.end(), is_included)) {
        throw Error(
            ErrorKind::refused,
            "rolled_back",
            fmt::format("the rollout was rolled back to {}", display_name(rollback.target)),
            "start a new one with `tapline-central rollout start`; a rollback can only be extended "
            "to a skipped device"
        );
    }
}

/// Whether the move to `target` needs a new decision to run the revision at `index` on a journal.
bool is_new_step(
    const Plan& plan,
    const std::vector<JournalState>& journals,
    std::size_t index,
    std::size_t target
) {
    const bool upgrade = index < target;
    for (const Rollout& rollout : plan.rollouts) {
        if (upgrade && rollout.all_devices && !rollout.is_rollback &&
            plan.ordinal_of(rollout.target) > index) {
            return false;
        }
    }
    return std::any_of(journals.begin(), journals.end(), [&](const JournalState& journal) {
        return upgrade ? applied_ordinal(plan, journal).value_or(0) <= index
                       : may_be_above(plan, journal, index);
    });
}

/// Only the operator knows whether a tap's program still names a column. Its pours don't show that
/// while it writes NULL or the default.
void refuse_removals(
    pg::Session& session, const Plan& plan, std::size_t target, revision::Direction direction
) {
    const bool upgrade = direction == revision::Direction::upgrade;
    const auto journals = read_journals(session);
    const std::size_t end = upgrade ? target : plan.chain.size();
    std::vector<std::string> names;
    for (std::size_t i = upgrade ? 0 : target; i < end; ++i) {
        if (!is_new_step(plan, journals, i, target)) {
            continue;
        }
        const std::string& id = plan.chain[i].id;
        const revision::Revision file = revision::parse_user_revision(
            {id + ".sql", read_published_file(session, id).value_or("")}
        );
        for (const std::string& name : removed_names(file.section(direction))) {
            names.push_back(printable(name));
        }
    }
    if (!names.empty()) {
        throw Error(
            ErrorKind::refused,
            "taps_not_updated",
            fmt::format(
                "this drops or renames {}, and a tap whose program still uses that would stop "
                "pouring",
                first_few(names, 20)
            ),
            "first deploy a program that doesn't use it, also to offline devices; then repeat this "
            "command with --taps-updated"
        );
    }
}

void record_retirements(
    pg::Session& session, const Plan& plan, std::size_t target, const std::string& who
) {
    for (std::size_t i = 0; i < target; ++i) {
        if (!compat::published_retirement(session, plan.chain[i].id).empty()) {
            record_taps_updated(session, plan.chain[i].id, who);
        }
    }
}

}  // namespace

void record_taps_updated(
    pg::Session& session, const std::string& revision_id, const std::string& who
) {
    if (!compat::are_taps_updated(session, revision_id)) {
        log_event(session, "taps_updated", revision_id, who, "");
    }
}

void start(
    pg::Session& session, const Publication& publication, const Stage& stage, const std::string& who
) {
    TAPLINE_CHECK(publication.count > 0);
    pg::Transaction transaction(session, durable_commit_sql);
    const Plan before = lock_plan(session);
    const std::string devices = resolve_devices(session, stage);
    limit_rollouts(session, before, publish(session, before, publication, who));
    const Plan plan = read_plan(session);
    refuse_after_failure(plan);
    end_superseded(session, plan, publication.count, stage);
    if (stage.taps_updated) {
        record_retirements(session, plan, publication.count, who);
    } else {
        refuse_removals(session, plan, publication.count, revision::Direction::upgrade);
    }
    const std::string target = plan.id_at(publication.count);
    session.query(
        insert_rollout_sql, target, false, stage.all_devices, devices, stage.when_closed, who
    );
    std::string detail = describe_stage(stage);
    if (!publication.assume_applied.empty()) {
        detail += "; assumed to be applied: " + printable(joined(publication.assume_applied));
    }
    log_event(session, "started", target, who, detail);
    transaction.commit();
}

void extend(pg::Session& session, const Stage& stage, const std::string& who) {
    pg::Transaction transaction(session, durable_commit_sql);
    const Plan plan = lock_plan(session);
    const Rollout& rollout = newest_rollout(plan);
    if (rollout.pause) {
        throw Error(
            ErrorKind::refused,
            "rollout_paused",
            "a paused rollout can't be extended",
            "see why with `tapline-central rollout status`, then run `rollout resume`"
        );
    }
    const std::size_t target = plan.ordinal_of(rollout.target).value_or(0);
    if (rollout.is_rollback) {
        refuse_extended_rollback(rollout, stage);
    } else if (stage.taps_updated) {
        record_retirements(session, plan, target, who);
    } else {
        refuse_removals(session, plan, target, revision::Direction::upgrade);
    }
    session.query(
        extend_rollout_sql,
        rollout.id,
        stage.all_devices,
        stage.when_closed,
        resolve_devices(session, stage),
        resolve_devices(session, {.devices = stage.devices})
    );
    log_event(session, "extended", rollout.target, who, describe_stage(stage));
    transaction.commit();
}

void pause(pg::Session& session, const std::string& reason, const std::string& who) {
    pg::Transaction transaction(session, durable_commit_sql);
    const Plan plan = lock_plan(session);
    const Rollout& rollout = newest_rollout(plan);
    if (session.query(pause_rollouts_sql, who, printable(reason)).affected() > 0) {
        log_event(session, "paused", rollout.target, who, printable(reason));
    }
    transaction.commit();
}

void resume(pg::Session& session, const std::vector<std::string>& skip, const std::string& who) {
    pg::Transaction transaction(session, durable_commit_sql);
    const Plan plan = lock_plan(session);
    const Rollout& rollout = newest_rollout(plan);
    session.query(resume_rollouts_sql, resolve_devices(session, {.devices = skip}));
    log_event(
        session, "resumed", rollout.target, who, skip.empty() ? "" : "skipping " + joined(skip)
    );
    transaction.commit();
}

std::string aim_at(Publication& publication, const std::string& typed) {
    const auto ids = revision::ids_of(publication.revisions);
    std::string target = typed.empty() ? "head" : typed;
    for (const revision::Revision& each : publication.revisions.lineage.revisions()) {
        target = revision::title_of(each.id, each.message) == target ? each.id : target;
    }
    if (!ids.empty()) {
        publication.count = revision::resolve_user_target(ids, 0, target);
    }
    if (publication.count == 0) {
        throw Error(
            ErrorKind::usage,
            "nothing_to_publish",
            "there is no journal revision to publish",
            ids.empty()
                ? "create one: `tapline-central revision --lineage journal -m MESSAGE --dir DIR`"
                : "to undo all revisions, run `tapline-central rollout rollback base`"
        );
    }
    return ids[publication.count - 1];
}

std::string resolve_rollback(const Plan& plan, const std::string& typed) {
    const Rollout& rollout = newest_rollout(plan);
    // Repeating the bare command must not undo one more revision.
    if (typed.empty() && rollout.is_rollback) {
        return rollout.target;
    }
    std::vector<std::string> ids;
    ids.reserve(plan.chain.size());
    for (const PublishedRevision& published : plan.chain) {
        ids.push_back(published.id);
    }
    const std::size_t current = plan.ordinal_of(rollout.target).value_or(0);
    return plan.id_at(
        revision::resolve_user_target(ids, current, typed.empty() ? "-1" : plan.id_of(typed))
    );
}

void roll_back(
    pg::Session& session, const std::string& revision_id, const std::string& who, bool taps_updated
) {
    pg::Transaction transaction(session, durable_commit_sql);
    const Plan plan = lock_plan(session);
    const std::size_t ordinal = plan.ordinal_of(revision_id).value_or(plan.chain.size());
    if (ordinal == plan.chain.size()) {
        throw Error(
            ErrorKind::usage,
            "nothing_to_roll_back",
            fmt::format("no revision is published above {}", display_name(revision_id)),
            "name the revision to return to, or none to undo the newest one"
        );
    }
    require_minimum(plan, ordinal);
    require_reversible(session, plan, ordinal);
    if (!taps_updated) {
        refuse_removals(session, plan, ordinal, revision::Direction::downgrade);
    }
    for (const Rollout& rollout : plan.rollouts) {
        if (rollout.is_rollback) {
            end_rollout(session, rollout);
        }
    }
    limit_rollouts(session, plan, ordinal);
    session.query(insert_rollout_sql, revision_id, true, true, "{}", false, who);
    const Stage stage{.all_devices = true, .taps_updated = taps_updated};
    log_event(session, "rollback", revision_id, who, describe_stage(stage));
    transaction.commit();
}

}  // namespace tapline::rollout
