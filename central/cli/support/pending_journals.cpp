#include "central/cli/support/pending_journals.hpp"

#include <algorithm>
#include <iostream>

#include <fmt/format.h>

#include "central/cli/support/project.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

bool would_repeat_undone(pg::Session& session, const rollout::Publication& files) {
    if (!deploy::has_rollouts(session)) {
        return false;
    }
    const deploy::LastDeployment last = deploy::last_deployment(session);
    return last.is_undone && std::ranges::any_of(last.steps, [&files](const deploy::Step& step) {
               return deploy::find_file(files, step, step.target) != nullptr;
           });
}

}  // namespace

PendingJournals read_pending_journals(pg::Session& session, const std::string& directory) {
    PendingJournals pending;
    try {
        const std::string root = directory.empty() ? find_project_directory() : directory;
        if (!revision::selects_journal({"", root})) {
            return pending;
        }
        const rollout::Publication files =
            deploy::publication_of(root, revision::read_journal_lineage(root));
        pending.messages =
            deploy::pending_journal_revisions(files, deploy::read_released(session, files));
        if (!pending.messages.empty()) {
            const std::string command =
                "`tapline-central deploy" +
                (root == find_project_directory() ? "" : revision::directory_option(root)) + "`";
            pending.text = fmt::format(
                "journal: {} pending ({}); {}",
                pending.messages.size(),
                first_few(pending.messages, 3),
                would_repeat_undone(session, files)
                    ? command + " would repeat the deployment that was undone"
                    : "run " + command
            );
        }
    } catch (const Error& error) {
        pending.text = fmt::format("journal: pending revisions are unknown: {}", error.what());
    }
    return pending;
}

void note_pending_journals(const Context& context, const std::string& directory) {
    if (directory.empty() || revision::selects_journal({"", directory})) {
        pg::Session session(context.connect_options());
        const std::string text = read_pending_journals(session, directory).text;
        (context.json ? std::cerr : std::cout) << (text.empty() ? "" : text + "\n");
    }
}

}  // namespace tapline::cli
