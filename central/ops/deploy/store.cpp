#include "central/ops/deploy/store.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/deploy/alembic.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

constexpr std::string_view by_last_pour_sql = R"sql(
SELECT j.controller FROM tapline.journal j CROSS JOIN LATERAL (
    SELECT settled_at FROM tapline.receipt WHERE journal_id = j.journal_id ORDER BY epoch DESC, seq DESC LIMIT 1) r
GROUP BY 1 ORDER BY max(r.settled_at) NULLS FIRST
)sql";

// The time of the pour counts, because a backlog says nothing about the migrated journal.
constexpr std::string_view without_pours_sql = R"sql(
SELECT c.name FROM tapline.rollout o JOIN tapline.controller c ON c.name = ANY (o.devices) AND c.name <> ALL (o.skipped)
WHERE o.rollout_id = $1 AND @in_service(c) AND NOT EXISTS (
    SELECT FROM tapline.journal j JOIN tapline.journal_report m USING (journal_id) CROSS JOIN LATERAL (
        SELECT * FROM tapline.receipt WHERE journal_id = m.journal_id AND epoch = m.epoch ORDER BY seq DESC LIMIT 20) r
    WHERE j.controller = c.name AND m.head = o.target AND r.volume_ml > 0
    AND coalesce(r.corrected_at, r.earliest_at) > greatest(m.attempt_changed_at, o.started_at))
ORDER BY 1
)sql";

// The roles of `serve` and the page write to this log too, but must not decide what an undo does.
constexpr std::string_view last_deployment_sql = R"sql(
SELECT e.detail, to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), e.who,
    EXISTS (SELECT FROM tapline.rollout_event u WHERE u.action = 'undo' AND u.at > e.at)
FROM tapline.rollout_event e LEFT JOIN pg_roles r ON r.rolname = e.role
WHERE e.action = 'deploy' AND has_table_privilege(r.oid, 'tapline.user_revision', 'INSERT') IS NOT FALSE
ORDER BY e.at DESC LIMIT 1
)sql";

constexpr std::string_view applied_since_undo_sql = R"sql(
SELECT FROM tapline.revision_log WHERE lineage = 'app' AND revision_id = $1 AND action = 'upgrade'
AND outcome = 'done' AND finished_at > (SELECT max(at) FROM tapline.rollout_event WHERE action = 'undo')
)sql";

revision::IdSet ids_in(const std::vector<Step>& steps) {
    revision::IdSet ids;
    for (const Step& step : steps) {
        for (const std::string& id : step.revisions) {
            ids.insert(to_string(step.kind) + id);
        }
    }
    return ids;
}

std::vector<Step> users_steps(const rollout::Publication& files, std::vector<Step> steps) {
    std::erase_if(steps, [&](const Step& step) {
        return step.revisions.empty() || step.is_left_over ||
               files.tapline.find(step.revisions.back()) != nullptr;
    });
    return steps;
}

}  // namespace

bool has_rollouts(pg::Session& session) {
    return level::may(session, "rollout");
}

rollout::Plan read_published(pg::Session& session) {
    return has_rollouts(session) ? rollout::read_plan(session) : rollout::Plan();
}

rollout::Publication publication_of(
    const std::string& directory, revision::UserRevisions revisions
) {
    const std::size_t count = revisions.files.size();
    rollout::Publication publication{std::move(revisions), count};
    publication.tap_statements = revision::read_tap_statements(directory);
    for (auto& loaded :
         revision::load_lineages({.directory = directory, .only = {}, .both = true})) {
        const bool is_app = loaded.name == revision::LineageName::app;
        (is_app ? publication.app : publication.tapline) = std::move(loaded.lineage);
    }
    return publication;
}

std::size_t read_released(pg::Session& session, const rollout::Publication& files) {
    const rollout::Plan plan = read_published(session);
    const std::size_t unchanged = rollout::count_unchanged(plan, files);
    if (unchanged < std::min(files.count, plan.chain.size())) {
        rollout::require_replaceable(session, plan, unchanged);
    }
    std::size_t released = 0;
    for (const rollout::Rollout& each : plan.rollouts) {
        const std::size_t target = each.is_rollback ? 0 : plan.ordinal_of(each.target).value_or(0);
        if (unchanged == files.count && target > files.count) {
            throw Error(
                ErrorKind::refused,
                "below_target",
                fmt::format(
                    "the journal revision {} is rolled out, but has no file here", each.target
                ),
                "update your files, or go back with `tapline-central rollout rollback`"
            );
        }
        if (each.all_devices) {
            released = std::max(released, std::min(target, unchanged));
        }
    }
    return released;
}

std::vector<std::string> read_pending_devices(pg::Session& session) {
    return pg::first_column(
        session.run("SELECT name FROM tapline.controller c WHERE status = 'pending' AND EXISTS "
                    "(SELECT FROM tapline.certificate k WHERE k.controller = c.name) ORDER BY name")
    );
}

std::string last_undo_time(pg::Session& session) {
    constexpr std::string_view sql = R"sql(
SELECT to_char(max(at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') FROM tapline.rollout_event WHERE action = 'undo'
)sql";
    return has_rollouts(session) ? session.run(sql)[0].optional_text(0).value_or("") : "";
}

State read_state(
    pg::Session& session, const rollout::Publication& files, const revision::LineageSet& set
) {
    State state;
    state.manages_app = set.front().name == revision::LineageName::app;
    revision::Ledger ledger(session);
    for (const revision::DatabaseLineage& part : set) {
        const auto heads = ledger.heads(part.name);
        if (revision::heads_with_files(part.lineage, heads) != heads) {
            throw Error(
                ErrorKind::refused,
                "unknown_revision",
                fmt::format("the database is at {}, which has no file here", joined(heads)),
                "update your files and this program. If a restore has brought back a revision that "
                "you had deleted, take its file from version control. `tapline-central current` "
                "says more"
            );
        }
        revision::check_digests(ledger, part, heads);
        state.applied.merge(part.lineage.with_ancestors(heads));
    }
    state.released = read_released(session, files);
    if (!state.manages_app) {
        read_alembic_progress(session, files, state);
    }
    return state;
}

std::vector<Candidate> read_candidates(pg::Session& session, const rollout::Publication& files) {
    const auto ids = revision::ids_of(files.revisions);
    const rollout::Plan plan = rollout::read_plan(session);
    std::vector<Candidate> behind;
    for (const rollout::JournalState& journal : rollout::read_journals(session)) {
        auto ordinal = rollout::applied_ordinal(plan, journal);
        // After a restore, a journal may have revisions whose publication was lost.
        if (const auto file = std::ranges::find(ids, journal.head);
            file != ids.end() && !plan.ordinal_of(journal.head)) {
            ordinal = static_cast<std::size_t>(file - ids.begin()) + 1;
        }
        if (ordinal >= files.count || journal.is_replaced) {
            continue;
        }
        if (behind.empty() || behind.back().device != journal.device) {
            behind.push_back({journal.device, journal.bar});
        }
        const bool is_skipped =
            !plan.rollouts.empty() && plan.rollouts.front().skipped.contains(journal.device);
        behind.back().is_ready &= ordinal && journal.online && journal.has_report &&
                                  journal.accepts_remote && !is_skipped;
    }
    std::map<std::string, std::size_t> recency;
    for (const std::string& device : pg::first_column(session.run(by_last_pour_sql))) {
        recency.emplace(device, recency.size() + 1);
    }
    std::ranges::stable_sort(behind, std::greater(), [&](const Candidate& each) {
        return recency[each.device];
    });
    return behind;
}

std::vector<std::string> devices_without_pours(
    pg::Session& session, const rollout::Rollout& current
) {
    return pg::first_column(session.query(compat::fleet_sql(without_pours_sql), current.id));
}

void record_deployment(
    pg::Session& session,
    const rollout::Publication& files,
    const std::vector<Step>& steps,
    const std::string& who
) {
    std::vector<Step> own = users_steps(files, steps);
    if (own.empty() || !has_rollouts(session)) {
        return;
    }
    const LastDeployment last = last_deployment(session);
    const bool has_files = std::ranges::all_of(last.steps, [&](const Step& step) {
        return find_file(files, step, step.target) != nullptr;
    });
    if (has_files && std::ranges::includes(ids_in(last.steps), ids_in(own))) {
        if (!last.is_undone) {
            return;
        }
        // The steps that a cancelled undo hadn't reached still belong to the deployment.
        own = is_undo_unfinished(session) ? last.steps : own;
    }
    nlohmann::ordered_json detail{{"version", 1}};
    for (const Step& step : own) {
        detail["steps"].push_back({{"kind", to_string(step.kind)}, {"revisions", step.revisions}});
    }
    rollout::log_event(session, "deploy", own.back().revisions.back(), who, json_text(detail));
}

void record_undo(pg::Session& session, const std::string& who) {
    if (const LastDeployment last = last_deployment(session);
        !last.is_undone && !last.steps.empty()) {
        rollout::log_event(
            session, "undo", last.steps.back().target, who, "of the deployment at " + last.at
        );
    }
}

LastDeployment last_deployment(pg::Session& session) {
    LastDeployment last;
    for (const pg::Row row : session.run(last_deployment_sql)) {
        std::string text;
        pg::decode_into(row, text, last.at, last.who, last.is_undone);
        const nlohmann::json detail = parse_json(text);
        for (const auto& step : detail.at("steps")) {
            const auto ids = step.at("revisions").get<std::vector<std::string>>();
            const bool is_journal = step.at("kind") == to_string(StepKind::journals);
            last.steps.push_back(
                {is_journal ? StepKind::journals : StepKind::postgresql,
                 ids.at(ids.size() - 1),
                 ids}
            );
        }
    }
    return last;
}

std::vector<std::string> read_app_heads(pg::Session& session) {
    return revision::keeps_alembic(session)
               ? std::vector<std::string>()
               : revision::Ledger(session).heads(revision::LineageName::app);
}

bool is_undo_unfinished(pg::Session& session) {
    const auto heads = read_app_heads(session);
    const LastDeployment last = has_rollouts(session) ? last_deployment(session) : LastDeployment();
    const rollout::Plan plan = read_published(session);
    return last.is_undone && std::ranges::any_of(last.steps, [&](const Step& step) {
               const auto first = plan.ordinal_of(step.revisions.front());
               return step.kind == StepKind::journals
                          ? first && !rollout::devices_above(session, plan, *first - 1).empty()
                          : std::ranges::contains(heads, step.target) &&
                                session.query(applied_since_undo_sql, step.target).empty();
           });
}

std::string check_unfinished_undo(
    pg::Session& session, const rollout::Publication& files, const std::vector<Step>& steps
) {
    if (!is_undo_unfinished(session)) {
        return {};
    }
    const revision::IdSet undone = ids_in(last_deployment(session).steps);
    std::vector<std::string> repeated;
    std::vector<std::string> others;
    for (const Step& step : users_steps(files, steps)) {
        for (const std::string& id : step.revisions) {
            (undone.contains(to_string(step.kind) + id) ? repeated : others).push_back(id);
        }
    }
    if (repeated.empty()) {
        return {};
    }
    if (others.empty()) {
        return "note: the undo of the last deployment isn't finished, and this cancels it\n";
    }
    throw Error(
        ErrorKind::refused,
        "undo_unfinished",
        fmt::format(
            "the undo of the last deployment isn't finished, and this would deploy {} again",
            first_few(repeated, 5)
        ),
        fmt::format(
            "move the files of {} away, and first either finish the undo with `deploy --undo` or "
            "cancel it with `deploy`. If a hotfix for PostgreSQL can't wait, name a revision from "
            "before that deployment in its `Revises:` line, or it blocks the undo. Then apply it "
            "with "
            "`tapline-central change apply` (outside production, `upgrade`)",
            first_few(others, 5)
        )
    );
}

}  // namespace tapline::deploy
