#include "central/ops/deploy/deployment.hpp"

#include <fmt/format.h>

#include "central/db/compat/blockers.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/deploy/alembic.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

constexpr std::size_t max_listed_revisions = 10;

std::string step_title(const Step& step, const Deployment& deployment) {
    const std::string removed = joined(step.removed);
    switch (step.kind) {
        case StepKind::alembic:
            return "You run the bar's Alembic up to " + step.target;
        case StepKind::fleet:
            return (step.needs_updated_taps
                        ? fmt::format("Wait until no tap writes or holds {}", removed)
                        : "Wait until every journal has " + step.target) +
                   (deployment.state.manages_app || removed.empty()
                        ? ""
                        : "; only then may Alembic remove " + removed);
        case StepKind::journals:
            return std::string(
                       deployment.request.undo ? "Roll the journals back"
                                               : "Migrate the journals in stages"
                   ) +
                   (removed.empty() ? "" : ", once no tap's program uses " + removed);
        case StepKind::postgresql:
            break;
    }
    if (deployment.request.undo) {
        return "Roll PostgreSQL back";
    }
    return std::string(step.target.empty() ? "Finish the open change" : "Migrate PostgreSQL") +
           (step.is_contract ? " (a contract, which waits for your word)" : "");
}

void check_directory(const std::string& directory) {
    if (directory.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            "no migrations directory is known here",
            "run it in your project, give --dir DIR, or start with `tapline-central init "
            "migrations`"
        );
    }
    const std::filesystem::path parent = std::filesystem::path(directory) / "..";
    if (std::error_code missing; std::filesystem::equivalent(parent / "app", directory, missing) &&
                                 revision::selects_journal({"", parent})) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            directory + " leaves the journal revisions out",
            "name the directory above it"
        );
    }
    // This refuses a directory without revisions, which would count as deployed.
    revision::check_required_journals(revision::load_with_journal({"", directory}));
}

/// Those that were applied or reverted since the deployment read its state.
std::vector<std::string> read_moved_revisions(const Deployment& deployment) {
    pg::Session session = deployment.connect();
    std::vector<std::string> moved;
    for (const revision::DatabaseLineage& part : deployment.lineages) {
        const auto now =
            revision::applied_with_files(part.lineage, revision::Ledger(session).heads(part.name));
        for (const revision::Revision& file : part.lineage.revisions()) {
            if (now.contains(file.id) != deployment.state.applied.contains(file.id)) {
                moved.push_back(file.id);
            }
        }
    }
    return moved;
}

}  // namespace

void Deployment::read() {
    check_directory(request.directory);
    files = publication_of(request.directory, revision::read_journal_lineage(request.directory));
    files.assume_applied = request.assume_applied;
    state.manages_app = !files.app.empty();
    lineages = {
        {revision::LineageName::app, files.app, request.directory},
        {revision::LineageName::tapline, files.tapline, request.directory}};
    stages = parse_stages(request.stages);
    if (!site) {
        return;
    }
    pg::Session session = connect();
    database = session.text("SELECT current_database()");
    const bool is_empty = access::is_empty(session);
    environment = is_empty ? access::Environment::dev : access::environment_of(session).environment;
    if (state.manages_app && revision::keeps_alembic(session)) {
        refuse_unapplied_files(session, files);
        state.manages_app = false;
    }
    if (!state.manages_app) {
        lineages.erase(lineages.begin());
    }
    state = read_state(session, files, lineages);
    if (!state.manages_app) {
        files.assume_applied.assign(state.applied.begin(), state.applied.end());
        std::erase_if(files.assume_applied, [this](const std::string& id) {
            return id.empty() || files.tapline.find(id) != nullptr;
        });
    }
    for (StageSize& stage : stages) {
        if (!stage.bar.empty() && !request.undo && has_rollouts(session)) {
            stage.bar = fleet::get_bar(session, stage.bar).name;
        }
    }
}

const change::ChangeContext& Deployment::context() const {
    TAPLINE_CHECK(site.has_value());
    return *site;
}

bool Deployment::is_interrupted() const {
    return site && site->work.stop != nullptr && *site->work.stop;
}

std::string Deployment::plan_text() const {
    std::string text;
    for (std::size_t i = 0; i < steps.size(); ++i) {
        text += fmt::format("{}. {}\n", i + 1, printable(step_title(steps[i], *this), 1'000));
        std::vector<std::string> lines;
        for (const std::string& id : steps[i].revisions) {
            const revision::Revision* file = find_file(files, steps[i], id);
            lines.push_back(
                fmt::format("     {}  {}", id, file == nullptr ? "" : printable(file->message))
            );
        }
        text += lines.empty() ? "" : first_few(lines, max_listed_revisions, "\n") + "\n";
    }
    return text.empty() ? text
                        : fmt::format(
                              "The plan for {}{}:\n{}\n",
                              database.empty() ? "a new database" : database,
                              is_production() ? " (production)" : "",
                              text
                          );
}

std::vector<std::string> Deployment::read_changed() const {
    std::vector<std::string> sentences = own_changes;
    sentences.append_range(journal_changes);
    if (!has_begun_postgresql) {
        return sentences;
    }
    std::vector<std::string> moved;
    try {
        moved = read_moved_revisions(*this);
    } catch (const Error&) {
        moved.clear();
    }
    sentences.insert(
        sentences.begin() + std::ssize(own_changes),
        moved.empty() ? "It has started a step in PostgreSQL; `tapline-central current` shows how "
                        "far that got."
                      : fmt::format(
                            "It has {} {} in PostgreSQL.",
                            request.undo ? "reverted" : "applied",
                            first_few(moved, max_listed_revisions)
                        )
    );
    return sentences;
}

Facts Deployment::read_facts(const Step& step) const {
    pg::Session session = connect();
    Facts facts{.are_taps_updated = request.taps_updated};
    const change::Window window =
        change::read_window(session, request.plan.from, request.plan.until);
    // A change is rehearsed and approved before its window, and has its own gate for it.
    const bool is_change = is_production() && step.kind == StepKind::postgresql && !request.undo;
    if (!is_change && !change::is_window_open(session, window)) {
        facts.closed_window = window.from;
    }
    if (!step.removed.empty() && has_rollouts(session)) {
        facts.has_devices = !rollout::read_journals(session).empty();
        facts.are_taps_updated |=
            step.needs_updated_taps && compat::are_taps_updated(session, step.target);
    }
    return facts;
}

std::vector<change::Change> Deployment::read_changes() const {
    if (!is_production()) {
        return {};
    }
    const std::string& directory = context().settings.directory;
    person.warn(
        change::sync_warnings(change::sync_records([this] { return context().connect; }, directory))
    );
    pg::Session session = connect();
    change::Plan here;
    here.cluster = change::identify(session).cluster;
    here.database = database;
    return change::changes_of_database(directory, here);
}

void Deployment::migrate_directly(const migration::Request& migration) {
    const bool is_own = files.tapline.find(migration.target) != nullptr;
    const bool is_built_in =
        is_own && !(state.manages_app && revision::has_lineage_folders(request.directory));
    has_begun_postgresql = true;
    person.migrate(
        is_built_in ? revision::LineageSelection{"tapline", ""}
                    : revision::LineageSelection{"", request.directory},
        migration
    );
}

}  // namespace tapline::deploy
