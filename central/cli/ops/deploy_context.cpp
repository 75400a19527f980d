#include "central/cli/ops/deploy_context.hpp"

#include <iostream>

#include <fmt/format.h>

#include "central/cli/schema/revision_verbs.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/ingest/offline/replay.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/change/planning.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_listed_revisions = 10;

std::string deploy_step_title(const deploy::Step& step, bool undoes) {
    switch (step.kind) {
        case deploy::StepKind::alembic:
            return "You run the bar's Alembic up to " + step.target;
        case deploy::StepKind::fleet:
            return fmt::format(
                "Wait until every journal has {}{}",
                step.target,
                step.removed.empty() ? "" : "; only then may Alembic remove " + joined(step.removed)
            );
        case deploy::StepKind::journals:
            return std::string(
                       undoes ? "Roll the journals back" : "Migrate the journals in stages"
                   ) +
                   (step.removed.empty() ? ""
                                         : ", once no tap's program uses " + joined(step.removed));
        case deploy::StepKind::postgresql:
            break;
    }
    if (undoes) {
        return "Roll PostgreSQL back";
    }
    return std::string(step.target.empty() ? "Finish the open change" : "Migrate PostgreSQL") +
           (step.is_contract ? " (a contract, which waits for your word)" : "");
}

}  // namespace

std::string Deployment::plan_text() const {
    std::string text;
    for (std::size_t i = 0; i < steps.size(); ++i) {
        text += fmt::format(
            "{}. {}\n", i + 1, printable(deploy_step_title(steps[i], options.undo), 1'000)
        );
        std::vector<std::string> lines;
        for (const std::string& id : steps[i].revisions) {
            const revision::Revision* file = deploy::find_file(files, steps[i], id);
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
                              is_production ? " (production)" : "",
                              text
                          );
}

void Deployment::confirm(const std::string& what) {
    if (is_production) {
        std::cout.flush();
        require_word(database, options.apply.common.confirm, what);
        options.apply.common.confirm = word_for(database);
    }
}

void Deployment::migrate_directly(const std::string& target, revision::Direction direction) const {
    RevisionOptions request;
    const bool is_own = files.tapline.find(target) != nullptr;
    if (is_own && !(state.manages_app && revision::has_lineage_folders(options.directory))) {
        request.lineage = "tapline";
    } else {
        request.directory = options.directory;
    }
    request.targets = {target};
    request.discard_rows = options.undo;  // Its losses have been accepted.
    migrate(context, request, direction);
}

void Deployment::grant_rights() const {
    pg::Session session = connect();
    update_settling_roles(context, session, false);
}

void Deployment::require_valid_rules() const {
    pg::Session session = connect();
    if (const std::string fault = offline::first_invalid_statement(session); !fault.empty()) {
        throw Error(
            ErrorKind::refused,
            "bad_rules",
            "pours would wait, because PostgreSQL refuses " + fault,
            "run `tapline-central deploy --undo`, correct the rule, and deploy again"
        );
    }
}

DeployResult Deployment::require_window() const {
    pg::Session session = connect();
    const change::PlanRequest& request = options.apply.plan;
    const change::Window window = change::read_window(session, request.from, request.until);
    if (change::is_window_open(session, window)) {
        return std::nullopt;
    }
    return DeployStop{"window", "The next step runs only from " + window.from + " on."};
}

std::vector<change::Change> Deployment::read_changes() const {
    if (!is_production) {
        return {};
    }
    const std::string directory = options.apply.common.changes(context);
    std::cerr << change::sync_warnings(
        change::sync_records([this] { return context.connect_options(); }, directory)
    );
    pg::Session session = connect();
    change::Plan here;
    here.cluster = change::identify(session).cluster;
    here.database = database;
    return change::changes_of_database(directory, here);
}

DeployResult Deployment::require_updated_taps(const deploy::Step& step) const {
    pg::Session session = connect();
    if (step.removed.empty() || options.taps_updated || rollout::read_journals(session).empty()) {
        return std::nullopt;
    }
    return DeployStop{
        "tap_program",
        fmt::format(
            "This drops or renames {}, and a tap whose program uses that would stop pouring. "
            "Update the program on every tap, also on those that are offline, and add "
            "--taps-updated.",
            printable(joined(step.removed), 1'000)
        )};
}

}  // namespace tapline::cli
