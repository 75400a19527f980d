// fleet: the controllers as they last reported, and who a contract would wait for.
#include <algorithm>
#include <map>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/ingest/rollout_output.hpp"
#include "central/cli/support/fleet_text.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/compat/blockers.hpp"
#include "central/ingest/fleet/overview.hpp"
#include "central/ingest/fleet/silence.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ops/health/read.hpp"
#include "central/schema/preflight/blockers.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/strings.hpp"
#include "common/text_table.hpp"

namespace tapline::fleet {

TAPLINE_TO_JSON(WrongClock, controller, offset_ms)

}  // namespace tapline::fleet

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::int64_t mib = 1024 * 1024;
constexpr std::int64_t seconds_per_hour = 3'600;

struct CompatOptions {
    std::string revision;
    RevisionOptions files;
};

/// Of journals whose room is known.
std::map<std::string, std::int64_t> buffer_seconds(pg::Session& session) {
    std::map<std::string, std::int64_t> by_journal;
    for (const hold::Keeper& one : hold::keepers(session)) {
        if (one.buffer_seconds) {
            by_journal[one.journal] = *one.buffer_seconds;
        }
    }
    return by_journal;
}

Json line_json(const fleet::FleetLine& one, std::optional<std::int64_t> buffer_s) {
    const bool journal = !one.journal_id.empty();
    const auto known = [journal](auto value) { return journal ? Json(value) : Json(nullptr); };
    return {
        {"controller", one.controller},
        {"status", one.status},
        {"agent_version", one.agent_version},
        {"last_seen", one.last_seen},
        {"journal", known(one.journal_id)},
        {"revision", known(one.revision)},
        {"oldest_unacked", known(one.oldest_unacked)},
        {"depth", known(one.depth)},
        {"waiting", known(one.waiting)},
        {"free_bytes", one.free_bytes > 0 ? Json(one.free_bytes) : Json(nullptr)},
        {"buffer_s", buffer_s}};
}

/// The version of a build between releases is longer than that of a release.
std::size_t agent_column_width(const auto& controllers) {
    std::size_t width = 10;
    for (const auto& controller : controllers) {
        width = std::max(width, controller.agent_version.size());
    }
    return width;
}

std::string line_text(
    const TextTable& table,
    const fleet::FleetLine& one,
    std::optional<std::int64_t> buffer_s,
    bool one_of_several
) {
    const bool journal = !one.journal_id.empty();
    std::string room = one.free_bytes > 0 ? fmt::format("{} MiB", one.free_bytes / mib) : "-";
    if (buffer_s) {
        room += fmt::format(", {} h", *buffer_s / seconds_per_hour);
    }
    if (one_of_several) {
        room += fmt::format("  (journal {:.8})", one.journal_id);
    }
    return table.row(
        one.controller,
        one.status,
        one.agent_version.empty() ? "-" : one.agent_version,
        journal ? one.revision : "-",
        journal && one.waiting > 0 ? one.oldest_unacked : "-",
        journal ? fmt::format("{}", one.waiting) : "-",
        one.last_seen.value_or("never"),
        room
    );
}

Json silence_json(const fleet::Silence& silence) {
    Json list = Json::array();
    for (const fleet::SilentController& one : silence.controllers) {
        Json upgrade = nullptr;
        if (one.change) {
            const bool own = one.evidence == fleet::UpgradeEvidence::reported;
            upgrade = {
                {"evidence", own ? "reported" : "suspected"},
                {"from", one.change->from},
                {"to", one.change->to},
                {"at", one.change->at}};
        }
        list.push_back(
            {{"controller", one.name},
             {"agent_version", one.agent_version},
             {"last_heard", one.last_heard},
             {"silent_s", one.silent_s},
             {"upgrade", upgrade}}
        );
    }
    return list;
}

std::string silent_line(const TextTable& table, const fleet::SilentController& one) {
    std::string line = "last heard " + one.last_heard;
    if (one.change) {
        line += fmt::format(
            "; {} went from {} to {} at {}",
            one.evidence == fleet::UpgradeEvidence::reported ? "it" : "another controller",
            one.change->from,
            one.change->to,
            one.change->at
        );
    }
    return table.row(one.name, one.agent_version.empty() ? "-" : one.agent_version, line);
}

std::string silence_text(const fleet::Silence& silence) {
    using Evidence = fleet::UpgradeEvidence;
    const std::pair<Evidence, std::string_view> groups[] = {
        {Evidence::reported, "silent after an upgrade"},
        {Evidence::suspected,
         "silent since others were upgraded; the new agent may not have started"},
        {Evidence::unknown,
         silence.history_readable
             ? "silent with no upgrade reported; switched off, offline, or a new agent didn't start"
             : "silent; to see upgrades, use a role that may read tapline.controller_event"}};
    const TextTable table(
        {{"name", 20}, {"agent", agent_column_width(silence.controllers)}, {"notes"}}, 2
    );
    std::string text;
    for (const auto& [evidence, heading] : groups) {
        std::string lines;
        for (const fleet::SilentController& one : silence.controllers) {
            if (one.evidence == evidence) {
                lines += silent_line(table, one);
            }
        }
        if (!lines.empty()) {
            text += fmt::format("\n{}:\n{}", heading, lines);
        }
    }
    return text;
}

std::string wrong_clocks_text(const std::vector<fleet::WrongClock>& clocks) {
    const TextTable table({{"name", 20}, {"offset"}, {"direction"}}, 2);
    std::string lines;
    for (const auto& [controller, offset_ms] : clocks) {
        const std::string span = health::clock_error_text(offset_ms / 1'000);
        lines += table.row(controller, span, offset_ms > 0 ? "ahead of central" : "behind central");
    }
    return lines.empty() ? "" : "\nwrong clock:\n" + lines;
}

std::vector<health::Problem> read_fleet_problems(const Context& context, pg::Session& session) {
    health::IdleTapFinder idle_taps;
    return health::find_problems(
        health::read_state(session, idle_taps), context.settings().change.backup_age_h
    );
}

void list_fleet(const Context& context) {
    pg::Session session(context.connect_options());
    session.run("SET jit = off");
    const auto terms = fleet::journal_terms(session);
    const auto buffers = buffer_seconds(session);
    Json lines = Json::array();
    const auto overview = fleet::overview(session);
    const TextTable table(
        {{"CONTROLLER", 20},
         {"STATUS", 9},
         {"AGENT", agent_column_width(overview)},
         {"JOURNAL", 9},
         {"OLDEST", 9},
         {"WAITING", 7, TextTable::right, 2},
         {"LAST SEEN", 20, TextTable::left, 2},
         {"ROOM"}}
    );
    std::string text = table.header();
    std::map<std::string, int> journals;
    for (const fleet::FleetLine& one : overview) {
        ++journals[one.controller];
    }
    for (const fleet::FleetLine& one : overview) {
        const auto buffer = buffers.find(one.journal_id);
        const auto seconds =
            buffer == buffers.end() ? std::optional<std::int64_t>() : std::optional(buffer->second);
        lines.push_back(line_json(one, seconds));
        text += line_text(table, one, seconds, journals[one.controller] > 1);
    }
    if (journals.size() < overview.size()) {
        text +=
            "A controller has one row for each journal. A journal that was removed or replaced "
            "keeps its row and its LAST SEEN. You can ignore that row once its WAITING is 0.\n";
    }
    const Json minimum = terms.minimum.empty() ? Json(nullptr) : Json(terms.minimum);
    text += fmt::format(
        "central settles journals at {}{}\n",
        joined(terms.known),
        terms.minimum.empty()
            ? ""
            : fmt::format("; the oldest allowed is {}, set by {}", terms.minimum, terms.contract)
    );
    const fleet::Silence silence = fleet::find_silence(session);
    const auto clocks = fleet::find_wrong_clocks(session);
    const auto problems = read_fleet_problems(context, session);
    Json json{
        {"fleet", lines},
        {"journal_revisions", terms.known},
        {"journal_minimum", minimum},
        {"silent", silence_json(silence)},
        {"wrong_clocks", clocks},
        {"problems", problems_json(problems)},
        {"upgrades_readable", silence.history_readable}};
    if (const auto revisions = rollout::read_overview(session)) {
        json["rollout"] = rollout_json(*revisions);
        text += "\n" + rollout_text(*revisions);
    }
    text += problems_text(problems, health::read_now(session)) + silence_text(silence) +
            wrong_clocks_text(clocks);
    print(context, json, lines.empty() ? "no controllers\n" : text);
}

void compat_of(Context& context, const CompatOptions& options) {
    pg::Session session(context.connect_options());
    auto known = fleet::journal_terms(session).known;
    const auto published = compat::published_revisions(session);
    known.insert(known.end(), published.begin(), published.end());
    const std::string required =
        has_item(known, options.revision)
            ? options.revision
            : revision::required_journal(session, options.files.load(), options.revision, known);
    const auto found = compat::blockers(session, required);
    print(
        context,
        {{"revision", options.revision},
         {"requires_journal", required},
         {"blockers", preflight::blockers_json(found)}},
        found.empty()
            ? fmt::format(
                  "no journal is at a revision before {0} or holds pours from before {0}\n",
                  required
              )
            : fmt::format(
                  "{}{} migrations that require {}. If a controller won't return, retire "
                  "it: `tapline-central controllers retire NAME --reason WHY`\n",
                  blockers_text(found),
                  counted(found.size(), "journal blocks", "journals block"),
                  required
              )
    );
    context.exit_code = found.empty() ? 0 : 1;
}

}  // namespace

void add_fleet_verbs(Command& app, Context& context) {
    Command* family =
        add_verb(app, context, "fleet", "show the last reported state of each controller");
    family->allow_subcommand();
    family->footer(
        "OLDEST: the revision of the oldest pour that isn't acked yet. ROOM: free space, and how "
        "long it lasts.\n"
        "Problems and their remedies are listed below the table; they don't change the exit code.\n"
        "A controller is silent after 3 minutes, or later if its heartbeat is slower.\nIf an "
        "upgrade may explain the silence, the list says so.\n"
        "Clocks that are off by more than a minute are listed too.\n"
        "JOURNAL is the built-in revision. Your own revisions are counted below the table.\n"
        "Examples:\n  tapline-central fleet\n  tapline-central fleet compat j0001"
    );
    const auto options = std::make_shared<CompatOptions>();
    Command* verb = add_revision_verb(
        *family,
        context,
        "compat",
        "list the journals that are too old for a contract (a revision that drops an old format); "
        "exit 1 if there are any",
        options->files
    );
    add_database_options(*verb, context);
    verb->add_option("revision", options->revision, "a contract's id, or a journal revision")
        ->required();
    verb->callback([&context, options] { compat_of(context, *options); });
    family->callback([&context, family] {
        if (!family->got_subcommand()) {
            list_fleet(context);
        }
    });
}

}  // namespace tapline::cli
