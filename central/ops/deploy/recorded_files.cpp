#include "central/ops/deploy/recorded_files.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/plan/change.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/lineages/selection.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/log.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::deploy {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view published_files_sql =
    "SELECT revision, body FROM tapline.user_revision WHERE ordinal <= $1 ORDER BY ordinal";

struct StartedChange {
    change::Record record;
    std::string started_at;    ///< ISO 8601, UTC
    bool is_in_force = false;  ///< it was neither undone nor cancelled
    bool is_split = false;     ///< it approved a deployment whose steps are changes of their own
    std::string undone_at{};
    revision::IdSet undone{};  ///< its revisions of the lineage app, if it was rolled back
};

std::optional<StartedChange> read_started(change::Record record, const std::string& database) {
    const change::Change folded = change::fold(record);
    const bool is_split = folded.state == change::State::split;
    std::string started_at = is_split ? folded.split_at : "";
    bool is_in_force =
        is_split || folded.state == change::State::closed || !change::is_over(folded.state);
    std::string undone_at;
    for (const change::Event& event : record.events()) {
        undone_at = event.kind() == change::EventKind::recovered ? event.at : undone_at;
        started_at = event.kind() == change::EventKind::started ? event.at : started_at;
        is_in_force = is_in_force || event.data.contains(lost_in_restore_key);
    }
    if (started_at.empty() || !folded.plan || folded.plan->database != database) {
        return std::nullopt;
    }
    StartedChange started{std::move(record), started_at, is_in_force, is_split, undone_at};
    for (const change::PlannedStep& step : folded.plan->steps) {
        if (folded.state == change::State::recovered &&
            step.lineage == to_string(revision::LineageName::app)) {
            started.undone.insert(step.id);
        }
    }
    return started;
}

/// The newest comes first, and undone ones last.
std::vector<StartedChange> list_started(pg::Session& session, const fs::path& directory) {
    const std::string database(session.run("SELECT current_database()")[0].text(0));
    std::vector<fs::path> chains{directory};
    if (std::error_code missing; fs::is_directory(directory / "origins", missing)) {
        std::ranges::copy(list_directory(directory / "origins"), std::back_inserter(chains));
    }
    std::vector<StartedChange> changes;
    std::string undone_at = last_undo_time(session);
    for (const fs::path& chain : chains) {
        for (const std::string& id : change::list_changes(chain)) {
            if (auto started =
                    read_started({chain, id, {}, change::Record::Trust::any}, database)) {
                undone_at =
                    started->is_in_force ? undone_at : std::max(undone_at, started->started_at);
                changes.push_back(std::move(*started));
            }
        }
    }
    // An undo leaves no trace in the record that approved its deployment.
    for (StartedChange& each : changes) {
        each.is_in_force = each.is_in_force && !(each.is_split && each.started_at <= undone_at);
        // The copy of a hotfix still has the revisions that were undone beneath it.
        each.is_in_force = each.is_in_force && !change::has_outlasted_undo(each.record);
    }
    std::ranges::sort(changes, std::greater(), [](const StartedChange& each) {
        return std::tuple(each.is_in_force, each.started_at, each.record.id());
    });
    return changes;
}

/// Whether these are the files that the database has run.
bool has_applied_files(
    pg::Session& session, const revision::Lineage& app, const std::vector<std::string>& heads
) {
    if (revision::heads_with_files(app, heads) != heads) {
        return false;
    }
    return !change::has_edited_files(session, {{revision::LineageName::app, app}}, {heads});
}

struct RecordedCopy {
    fs::path directory;
    std::string started_at;
    bool is_in_force = false;  ///< otherwise only its applied revisions count
    /// The revisions of each change that was rolled back since this one began.
    std::map<std::string, revision::IdSet> undone{};
};

std::map<std::string, revision::IdSet> undone_since(
    const StartedChange& first, const std::vector<StartedChange>& changes
) {
    std::map<std::string, revision::IdSet> undone;
    for (const StartedChange& other : changes) {
        const bool is_later = std::pair(other.started_at, other.record.id()) >=
                              std::pair(first.started_at, first.record.id());
        // A change can be undone beneath a later hotfix.
        if (!other.undone.empty() && (is_later || other.undone_at > first.started_at)) {
            undone[other.record.id()] = other.undone;
        }
    }
    return undone;
}

std::optional<RecordedCopy> find_copy(
    pg::Session& session, const fs::path& directory, const std::vector<std::string>& heads
) {
    const std::vector<StartedChange> changes = list_started(session, directory);
    for (const StartedChange& started : changes) {
        const auto copy = change::unpack_revisions(started.record);
        if (copy &&
            (heads.empty() || has_applied_files(session, publication_of(*copy, {}).app, heads))) {
            return RecordedCopy{
                *copy, started.started_at, started.is_in_force, undone_since(started, changes)};
        }
    }
    return std::nullopt;
}

/// Files of tapline's own lineage would hide those of a newer release.
change::TextsByName app_files_of(const RecordedCopy& copy, const std::vector<std::string>& heads) {
    const std::string folder = revision::has_lineage_folders(copy.directory) ? "app/" : "";
    const revision::Lineage app = publication_of(copy.directory, {}).app;
    const revision::IdSet applied = app.with_ancestors(heads);
    // The copy of a deployment's first step has the files of its later steps too.
    const auto is_wanted = [&](const std::string& id) {
        const revision::IdSet needed = app.with_ancestors({id});
        return copy.is_in_force && std::ranges::none_of(copy.undone, [&needed](const auto& change) {
                   return std::ranges::find_first_of(needed, change.second) != needed.end();
               });
    };
    change::TextsByName files;
    for (auto& [path, text] : change::read_revision_tree(copy.directory)) {
        std::string_view name = path;
        if (!take_prefix(name, folder)) {
            continue;
        }
        const auto file = std::ranges::find_if(app.revisions(), [name](const auto& each) {
            return fs::path(each.file).filename() == name;
        });
        if (file == app.revisions().end() ? name.starts_with("snapshots/") && copy.is_in_force
                                          : applied.contains(file->id) || is_wanted(file->id)) {
            files["app/" + std::string(name)] = std::move(text);
        }
    }
    return files;
}

/// Returns the changes that were rolled back, although the database has their revisions.
std::vector<std::string> find_restored_changes(
    const RecordedCopy& copy, const std::vector<std::string>& heads
) {
    const revision::IdSet applied = publication_of(copy.directory, {}).app.with_ancestors(heads);
    std::vector<std::string> restored;
    for (const auto& [change, revisions] : copy.undone) {
        if (std::ranges::includes(applied, revisions)) {
            restored.push_back(change);
        }
    }
    return restored;
}

/// What `init` would write. Empty unless that is all which the database has run.
change::TextsByName built_in_files(pg::Session& session, const std::vector<std::string>& heads) {
    const auto sources = revision::from_embedded(
        revision::has_recording_table(session) ? revision::embedded_recording()
                                               : revision::embedded_app()
    );
    change::TextsByName files;
    if (has_applied_files(session, revision::load(sources, revision::Dialect::postgres), heads)) {
        for (const revision::SourceFile& source : sources) {
            files["app/" + source.name] = source.bytes;
        }
    }
    return files;
}

/// The database's revisions count as far as they weren't rolled back. A record adds those that its
/// deployment was about to publish.
change::TextsByName journal_files(
    pg::Session& session, const std::optional<RecordedCopy>& copy, bool is_undoing
) {
    const rollout::Plan plan = read_published(session);
    std::size_t in_force = is_undoing ? plan.chain.size() : 0;
    for (const rollout::Rollout& each : plan.rollouts) {
        in_force = std::max(in_force, plan.ordinal_of(each.target).value_or(0));
    }
    const revision::UserRevisions recorded =
        copy ? revision::read_user_revisions(copy->directory) : revision::UserRevisions();
    const std::vector<std::string> ids = revision::ids_of(recorded);
    std::size_t same = 0;
    while (same < std::min(in_force, ids.size()) &&
           revision::digest(recorded.lineage.at(ids[same])) == plan.chain[same].digest) {
        ++same;
    }
    const bool is_ahead = copy && copy->is_in_force && same == in_force &&
                          (in_force == plan.chain.size() || plan.rollouts.empty() ||
                           plan.rollouts.front().started_at <= copy->started_at);
    change::TextsByName files;
    const auto name_at = [&](std::size_t i) {
        return "journal/" + fs::path(recorded.files[i].name).filename().string();
    };
    for (std::size_t i = in_force; is_ahead && i < ids.size(); ++i) {
        files[name_at(i)] = recorded.files[i].bytes;
    }
    std::string statements = files.empty() ? "" : revision::read_tap_statements(copy->directory);
    const bool has_later_statements = !files.empty();
    if (in_force > 0) {
        std::size_t i = 0;
        for (const pg::Row row : session.query(published_files_sql, std::int64_t(in_force))) {
            // The published text may have a corrected downgrade, which no digest covers.
            files[i < same ? name_at(i) : fmt::format("journal/{}.sql", row.text(0))] =
                revision::without_tap_statements(row.text(1));
            if (++i == in_force && !has_later_statements) {
                statements = revision::attached_tap_statements(row.text(1));
            }
        }
    }
    if (!trimmed(statements).empty()) {
        files[revision::tap_statements_file] = std::string(trimmed(statements)) + "\n";
    }
    return files;
}

}  // namespace

RecordedFiles find_recorded_files(pg::Session& session, const fs::path& changes_directory) {
    const auto heads = read_app_heads(session);
    const std::optional<RecordedCopy> copy = find_copy(session, changes_directory, heads);
    RecordedFiles found{.is_undo_unfinished = is_undo_unfinished(session)};
    found.files = journal_files(session, copy, found.is_undo_unfinished);
    if (heads.empty()) {
        return found;
    }
    change::TextsByName app = copy ? app_files_of(*copy, heads) : change::TextsByName();
    if (app.empty()) {
        app = built_in_files(session, heads);
        if (app.empty()) {
            return {.unrecorded_heads = heads};
        }
        if (found.files.empty()) {
            return found;
        }
    }
    found.files.merge(app);
    return found;
}

std::string unpack_recorded_files(const RecordedFiles& found, const fs::path& changes_directory) {
    if (!found.unrecorded_heads.empty()) {
        throw Error(
            ErrorKind::refused,
            "unrecorded_revision",
            fmt::format(
                "no change record has the file of the revision {}",
                printable(joined(found.unrecorded_heads))
            ),
            "run `tapline-central deploy` in a checkout that has it. If backup.revisions named its "
            "directory, `rebuild` has said where the copy of that is"
        );
    }
    return found.files.empty() ? ""
                               : change::unpack_deployed(changes_directory, found.files).string();
}

void refuse_lost_undo(pg::Session& session, const fs::path& changes_directory) {
    const auto heads = read_app_heads(session);
    // An ordinary undo must not depend on unpacking other changes' records.
    if (std::ranges::none_of(list_started(session, changes_directory), [&heads](const auto& each) {
            return std::ranges::find_first_of(each.undone, heads) != each.undone.end();
        })) {
        return;
    }
    const std::optional<RecordedCopy> copy = find_copy(session, changes_directory, heads);
    const auto restored = copy ? find_restored_changes(*copy, heads) : std::vector<std::string>();
    if (restored.empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "undo_lost",
        fmt::format(
            "the restored backup is older than the undo of {}, so those revisions are applied "
            "again",
            joined(restored)
        ),
        fmt::format(
            "`tapline-central rebuild` restores the backup that the undo has taken. Without that "
            "backup, make sure that your checkout has their files, which are in {}. {}Then write "
            "one new revision with the SQL of all their downgrades, and deploy it. If `gap close` "
            "asks when a price changed, give the time of the undo",
            unpack_recorded_files(
                find_recorded_files(session, changes_directory), changes_directory
            ),
            is_undo_unfinished(session) ? "The taps' part of the undo is still in force, so leave "
                                          "out the files of that deployment's journal revisions. "
                                        : ""
        )
    );
}

}  // namespace tapline::deploy
