#include "central/cli/ingest/rollout_output.hpp"

#include <algorithm>
#include <cstddef>
#include <map>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/page_words.hpp"
#include "central/db/compat/fleet_terms.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_journals_per_reason = 10;

using JournalsByReason = std::map<rollout::Reason, std::vector<const rollout::JournalState*>>;

JournalsByReason group_by_rollout_reason(const rollout::Overview& overview) {
    JournalsByReason groups;
    for (const rollout::JournalStatus& status : overview.journals) {
        groups[status.reason].push_back(&status.journal);
    }
    return groups;
}

/// The page's words, and the command that helps.
std::string rollout_reason_text(rollout::Reason reason) {
    using enum rollout::Reason;
    static const std::map<rollout::Reason, std::string> commands{
        {no_opening_hours, "tapline-central bars set"},
        {refuses_remote, "tapline-agent journal upgrade"},
        {other_chain, "tapline-central status"},
        {skipped, "tapline-central rollout extend --device NAME"}};
    return english_view().translate.term("rollout.", to_string(reason)).plain_text() +
           (commands.contains(reason) ? "; see `" + commands.at(reason) + "`" : "");
}

std::string rollout_journal_note(const rollout::JournalState& journal) {
    std::vector<std::string> notes;
    if (!journal.attempt.code.empty()) {
        notes.push_back(fmt::format("{}: {}", journal.attempt.code, journal.attempt.message));
    }
    if (!journal.online && !journal.last_seen.empty()) {
        notes.push_back(fmt::format(
            "journal {:.{}} last heard {}",
            journal.journal_id,
            terminal_columns() ? 8 : 36,
            journal.last_seen
        ));
    }
    if (!journal.online && journal.attempt.state == wire::AttemptState::running) {
        notes.emplace_back("it went silent while migrating, and keeps its turn unless skipped");
    }
    return joined(notes, "; ");
}

std::string rollout_next_step(const rollout::Overview& overview, const JournalsByReason& groups) {
    using rollout::Progress;
    if (overview.progress == Progress::none) {
        return "Next: tapline-central rollout start --device NAME\n";
    }
    const bool is_rollback = overview.plan.rollouts.front().is_rollback;
    if (const auto failed = groups.find(rollout::Reason::failed); failed != groups.end()) {
        return fmt::format(
            "Next, one of:\n"
            "  repair the device, then retry:  tapline-central rollout resume\n"
            "  go on without it:               tapline-central rollout resume --skip {}\n{}",
            failed->second.front()->device,
            is_rollback
                ? ""
                : "  undo the deployment:            tapline-central deploy --undo\n"
                  "  or only the journals' revision: tapline-central rollout rollback --wait\n"
        );
    }
    if (overview.pause) {
        return overview.pause->is_outdated_rollback() ? "Next: tapline-central deploy\n"
                                                      : "Next: tapline-central rollout resume\n";
    }
    if (overview.progress == Progress::running) {
        return "Each device starts when it next reports, usually within a minute.\nNext: "
               "tapline-central rollout status --wait\n";
    }
    if (overview.progress == Progress::stage_done) {
        return "Check these taps. Next: tapline-central rollout extend --bar NAME, or --all\n";
    }
    return overview.progress == Progress::waiting
               ? "It stays in force until these devices are ready.\n"
               : "";
}

nlohmann::ordered_json rollout_text_or_null(const std::string& text) {
    return text.empty() ? nlohmann::ordered_json() : nlohmann::ordered_json(text);
}

}  // namespace

std::string rollout_heading(const rollout::Overview& overview) {
    if (overview.plan.rollouts.empty()) {
        return "No rollout has been started.\n";
    }
    const rollout::Rollout& newest = overview.plan.rollouts.front();
    std::string text = fmt::format(
        "{} {} on {}{}: {}\n",
        newest.is_rollback ? "rollback to" : "rollout of",
        revision_name(overview.plan, overview.target),
        newest.all_devices ? "all devices"
                           : first_few({newest.devices.begin(), newest.devices.end()}, 3),
        newest.when_closed ? ", while closed" : "",
        overview.progress == rollout::Progress::stage_done ? "stage done"
                                                           : to_string(overview.progress)
    );
    if (const auto& pause = overview.pause) {
        text += fmt::format(
            "{}paused at {} ", newest.pause ? "" : "an earlier rollout was ", pause->at
        );
        text += pause->failed_device.empty()
                    ? fmt::format(
                          "by {}{}{}\n",
                          printable(pause->by),
                          pause->reason.empty() ? "" : ": ",
                          pause->reason
                      )
                    : fmt::format("because {} failed\n", pause->failed_device);
    }
    return text;
}

std::string rollout_text(const rollout::Overview& overview) {
    std::string text = rollout_heading(overview);
    for (const rollout::RevisionCount& count : overview.counts) {
        text += fmt::format(
            "  {} at {}\n",
            counted(count.devices, "device"),
            revision_name(overview.plan, count.revision)
        );
    }
    JournalsByReason groups = group_by_rollout_reason(overview);
    groups.erase(rollout::Reason::at_target);
    const TextTable table({{"", 20}, {"", 16}, {""}}, 2);
    for (const auto& [reason, journals] : groups) {
        text += fmt::format("{} ({}):\n", rollout_reason_text(reason), journals.size());
        const std::size_t shown = std::min(journals.size(), max_journals_per_reason);
        for (std::size_t i = 0; i < shown; ++i) {
            const rollout::JournalState& journal = *journals[i];
            const std::string head =
                journal.journal_id.empty() ? "-" : rollout::display_name(journal.head);
            text += table.row(
                journal.device, revision_name(overview.plan, head), rollout_journal_note(journal)
            );
        }
        if (shown < journals.size()) {
            text += fmt::format("  and {} more; --json lists all\n", journals.size() - shown);
        }
    }
    // Only a rollback waits for such a journal.
    if (!overview.plan.rollouts.empty() && overview.plan.rollouts.front().is_rollback) {
        for (const rollout::JournalState* journal : groups[rollout::Reason::replaced]) {
            text += "If its card is gone for good: " +
                    compat::retire_journal_command(journal->device, journal->journal_id) + "\n";
        }
    }
    return text + rollout_next_step(overview, groups);
}

std::string rollout_device_text(const rollout::JournalStatus& status) {
    const bool has_note =
        status.reason == rollout::Reason::waiting || status.reason == rollout::Reason::failed;
    return fmt::format(
        "{}: {}{}",
        status.journal.device,
        rollout_reason_text(status.reason),
        has_note ? " (" + status.journal.attempt.message + ")" : ""
    );
}

std::string rollout_progress_line(const rollout::Overview& overview) {
    std::vector<std::string> parts;
    for (const auto& [reason, journals] : group_by_rollout_reason(overview)) {
        std::string& part =
            parts.emplace_back(fmt::format("{} {}", journals.size(), to_string(reason)));
        std::replace(part.begin(), part.end(), '_', ' ');
        if (reason == rollout::Reason::waiting) {
            part += fmt::format(
                " ({}: {})", journals.front()->device, journals.front()->attempt.message
            );
        }
    }
    return joined(parts) + '\n';
}

nlohmann::ordered_json rollout_json(const rollout::Overview& overview) {
    const rollout::Plan& plan = overview.plan;
    nlohmann::ordered_json json{
        {"state", to_string(overview.progress)},
        {"target", rollout_text_or_null(overview.target)},
        {"minimum", rollout_text_or_null(plan.id_at(plan.minimum()))},
        {"pause", nullptr}};
    if (const auto& pause = overview.pause) {
        json["pause"] = {
            {"at", pause->at},
            {"by", rollout_text_or_null(pause->by)},
            {"reason", pause->reason},
            {"failed_device", rollout_text_or_null(pause->failed_device)}};
    }
    for (const char* list : {"published", "rollouts", "revisions", "devices"}) {
        json[list] = nlohmann::ordered_json::array();
    }
    for (const rollout::PublishedRevision& published : plan.chain) {
        json["published"].push_back(published.id);
    }
    for (const rollout::Rollout& entry : plan.rollouts) {
        json["rollouts"].push_back(
            {{"id", entry.id},
             {"target", rollout::display_name(entry.target)},
             {"direction", entry.is_rollback ? "downgrade" : "upgrade"},
             {"all", entry.all_devices},
             {"devices", entry.devices},
             {"skipped", entry.skipped},
             {"when_closed", entry.when_closed},
             {"paused", entry.pause.has_value()},
             {"started_by", entry.started_by},
             {"started_at", entry.started_at}}
        );
    }
    for (const rollout::RevisionCount& count : overview.counts) {
        json["revisions"].push_back({{"revision", count.revision}, {"devices", count.devices}});
    }
    for (const auto& [journal, reason] : overview.journals) {
        const std::string head =
            journal.journal_id.empty() ? "" : rollout::display_name(journal.head);
        json["devices"].push_back(
            {{"device", journal.device},
             {"bar", rollout_text_or_null(journal.bar)},
             {"journal_id", rollout_text_or_null(journal.journal_id)},
             {"revision", rollout_text_or_null(head)},
             {"reason", to_string(reason)},
             {"code", journal.attempt.code},
             {"message", journal.attempt.message},
             {"last_seen", rollout_text_or_null(journal.last_seen)}}
        );
    }
    return json;
}

}  // namespace tapline::cli
