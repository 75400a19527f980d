#include "central/ops/deploy/undo.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/sql/analyze.hpp"
#include "central/db/sql/text.hpp"
#include "central/ingest/rollout/removals.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "central/schema/lint/lint.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/revision/ledger_files.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/selection.hpp"
#include "common/error.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::deploy {

namespace {

void require_undoable(const rollout::Publication& files, const Step& step, const std::string& id) {
    const revision::Revision* file = find_file(files, step, id);
    if (file == nullptr) {
        throw Error(
            ErrorKind::refused,
            "other_files",
            fmt::format("the last deployment applied {}, which has no file here", id),
            "run this in the checkout that was deployed"
        );
    }
    if (file->irreversible && step.kind == StepKind::journals) {
        throw Error(
            ErrorKind::refused,
            "irreversible",
            fmt::format("{} has no downgrade", id),
            "correct it with a new revision"
        );
    }
}

[[noreturn]] void refuse_later(const std::string& id) {
    throw Error(
        ErrorKind::refused,
        "not_the_newest",
        fmt::format("{} was applied after the last deployment, and depends on it", id),
        "undo that first, with `change undo`, `downgrade` or `rollout rollback`"
    );
}

/// A deployment that stopped before its first step isn't recorded. Whoever wants to cancel it must
/// not lose the one before.
void refuse_newer_files(
    const rollout::Publication& files, const State& state, const std::vector<Step>& deployed
) {
    for (const Step& step : plan_steps(files, state)) {
        for (const std::string& id : step.revisions) {
            const auto has_it = [&id](const Step& each) {
                return std::ranges::contains(each.revisions, id);
            };
            if (!step.is_left_over && files.tapline.find(id) == nullptr &&
                std::ranges::none_of(deployed, has_it)) {
                throw Error(
                    ErrorKind::refused,
                    "not_deployed",
                    fmt::format(
                        "{} hasn't been deployed, so this would undo the deployment before it", id
                    ),
                    "to cancel it, delete its files and abandon its change, if it has one; to undo "
                    "the earlier deployment, do that first"
                );
            }
        }
    }
}

bool is_rolled_out_above(const rollout::Plan& plan, std::size_t ordinal) {
    return std::ranges::any_of(plan.rollouts, [&](const rollout::Rollout& each) {
        return !each.is_rollback && plan.ordinal_of(each.target) > ordinal;
    });
}

/// ordinal: of a journal revision; 0 if it isn't published.
bool is_in_force(pg::Session& session, const rollout::Plan& plan, std::size_t ordinal) {
    return ordinal > 0 && (is_rolled_out_above(plan, ordinal - 1) ||
                           !rollout::devices_above(session, plan, ordinal - 1).empty());
}

// A revision writes its line in the log in its own transaction, so they share an xmin.
constexpr std::string_view not_written_by_revision_sql = R"sql(
WHERE NOT EXISTS (SELECT FROM tapline.revision_log l
    WHERE l.lineage = 'app' AND l.revision_id = $1 AND l.action = 'upgrade' AND l.xmin = t.xmin)
)sql";

constexpr std::string_view built_in_function_sql =
    "SELECT FROM pg_proc WHERE proname = $1 AND pronamespace = 'pg_catalog'::regnamespace";

/// What it has put into a new table may then be the only copy of the bar's data, and no seed.
bool reads_rows(pg::Session& session, const revision::Revision& file) {
    const auto may_read = [&session](const sql::Name& function) {
        return session.query(built_in_function_sql, function.name).empty();
    };
    return std::ranges::any_of(file.upgrade.statements, [&](const revision::Statement& statement) {
        const sql::StatementInfo info = sql::analyze(statement.text);
        return !info.reads.empty() || info.may_write_anything ||
               std::ranges::any_of(info.calls, may_read) ||
               std::ranges::any_of(info.writes, &sql::Write::has_returning);
    });
}

/// Counts the values in the tables and columns that `after` lacks. The rows that the revision `id`
/// has put into its table don't count while they are unchanged.
void add_losses(
    pg::Session& session,
    const std::string& id,
    const lint::Catalog& before,
    const lint::Catalog& after,
    std::vector<Loss>& losses
) {
    for (const auto& [name, relation] : before.relations) {
        const std::size_t dot = name.find('.');
        const sql::Name table{
            dot == std::string::npos ? "public" : name.substr(0, dot), name.substr(dot + 1)};
        const auto add = [&](const std::string& column) {
            const std::string lost = sql::quote(table) + (column.empty() ? "" : "." + column);
            if (std::ranges::count(losses, lost, &Loss::name) == 0) {
                const std::string count_sql = fmt::format(
                    "SELECT count({}) FROM {} t ", column.empty() ? "*" : column, sql::quote(table)
                );
                const auto count =
                    column.empty()
                        ? session.query(count_sql + std::string(not_written_by_revision_sql), id)
                        : session.run(count_sql);
                losses.push_back({lost, count[0].integer(0)});
            }
        };
        const lint::Relation* remaining = after.relation(name);
        if (relation.kind == lint::RelationKind::table && remaining == nullptr) {
            add("");
        }
        for (const lint::Column& column : relation.columns) {
            if (relation.kind == lint::RelationKind::table && remaining != nullptr &&
                remaining->column(column.name) == nullptr) {
                add(sql::quote(column.name));
            }
        }
    }
}

/// The values in the tables and columns that the downgrades drop.
std::vector<Loss> find_losses(
    pg::Session& session,
    const revision::Lineage& app,
    const revision::IdSet& applied,
    const revision::IdSet& undone
) {
    const lint::Catalog before =
        preflight::catalog_at({{revision::LineageName::app, app}}, {app.heads_of(applied)});
    lint::Catalog after = before;
    const std::vector<std::string> ids = app.in_order(undone);
    std::vector<Loss> losses;
    // A later downgrade may add a column again, but not its values.
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
        lint::apply(after, app.at(*id).downgrade, *id);
        add_losses(session, reads_rows(session, app.at(*id)) ? "" : *id, before, after, losses);
    }
    return losses;
}

/// The last deployment's journal revisions that are still rolled out, and have no file here.
change::TextsByName vanished_journal_files(pg::Session& session, const std::string& checkout) {
    const revision::UserRevisions here = revision::read_journal_lineage(checkout);
    const rollout::Plan plan = read_published(session);
    change::TextsByName files;
    for (const Step& step : last_deployment(session).steps) {
        const std::size_t first = plan.ordinal_of(step.revisions.front()).value_or(0);
        if (step.kind != StepKind::journals || !is_in_force(session, plan, first)) {
            continue;
        }
        for (const std::string& id : step.revisions) {
            const auto text = rollout::read_published_file(session, id);
            if (text && here.lineage.find(id) == nullptr) {
                files["journal/" + id + ".sql"] = revision::without_tap_statements(*text);
            }
        }
    }
    return files;
}

}  // namespace

std::string add_vanished_files(
    pg::Session& session, const std::string& checkout, const std::filesystem::path& into
) {
    const bool has_folders = revision::has_lineage_folders(checkout);
    change::TextsByName files =
        has_folders ? vanished_journal_files(session, checkout) : change::TextsByName();
    std::string text;
    for (const auto& [name, bytes] : files) {
        text += fmt::format(
            "{} is rolled out, but isn't here; it was published as:\n{}\n", name, trimmed(bytes)
        );
    }
    const auto applied = revision::find_stale_revisions(
        session, revision::load_lineages({.directory = checkout, .only = {}, .both = true})
    );
    // An edited file stays as it is, so that it is refused.
    if (applied && !applied->ids(revision::StaleRevision::Kind::vanished).empty()) {
        text += applied->describe();
        for (const revision::StaleRevision& stale : applied->stale) {
            if (stale.kind == revision::StaleRevision::Kind::vanished) {
                files[(has_folders ? "app/" : "") + stale.id + ".sql"] = stale.copy.bytes;
            }
        }
    }
    if (!files.empty()) {
        files.merge(change::read_revision_tree(checkout));
    }
    for (const auto& [name, bytes] : files) {
        std::error_code reported_by_write;
        std::filesystem::create_directories((into / name).parent_path(), reported_by_write);
        write_secret_file(into / name, bytes);
    }
    return terminal_text(text);
}

UndoPlan plan_undo(pg::Session& session, const rollout::Publication& files, const State& state) {
    std::vector<Step> steps = last_deployment(session).steps;
    if (steps.empty()) {
        throw Error(
            ErrorKind::refused,
            "nothing_to_undo",
            "`deploy` hasn't applied any of your revisions to this database",
            "use `change undo`, `downgrade` or `rollout rollback`"
        );
    }
    refuse_newer_files(files, state, steps);
    std::ranges::reverse(steps);
    const rollout::Plan plan = read_published(session);
    revision::IdSet undone;
    std::size_t highest = 0;
    for (Step& step : steps) {
        const bool is_journal = step.kind == StepKind::journals;
        const std::size_t first = plan.ordinal_of(step.revisions.front()).value_or(0);
        if (!is_journal) {
            std::erase_if(step.revisions, [&](const std::string& id) {
                return !state.applied.contains(id);
            });
            undone.insert(step.revisions.begin(), step.revisions.end());
        } else if (is_in_force(session, plan, first)) {
            highest = std::max(highest, first - 1 + step.revisions.size());
            step.target = plan.id_at(first - 1);
        } else {
            step.revisions.clear();
        }
        std::ranges::reverse(step.revisions);
        for (const std::string& id : step.revisions) {
            require_undoable(files, step, id);
            if (is_journal) {
                std::ranges::copy(
                    rollout::removed_names(find_file(files, step, id)->downgrade),
                    std::back_inserter(step.removed)
                );
            }
        }
    }
    std::erase_if(steps, [](const Step& step) { return step.revisions.empty(); });
    if (highest > 0 && is_rolled_out_above(plan, highest)) {
        refuse_later(plan.id_at(highest + 1));
    }
    revision::IdSet applied = state.applied;
    std::erase_if(applied, [&](const std::string& id) { return files.app.find(id) == nullptr; });
    for (const std::string& id : files.app.with_descendants({undone.begin(), undone.end()})) {
        if (applied.contains(id) && !undone.contains(id)) {
            refuse_later(id);
        }
    }
    return {
        steps,
        undone.empty() ? std::vector<Loss>() : find_losses(session, files.app, applied, undone)};
}

}  // namespace tapline::deploy
