// devices list and devices compat: the controllers as they last reported, and who a contract would
// wait for.
#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include <fmt/format.h>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/device_details.hpp"
#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/ingest/rollout_output.hpp"
#include "central/cli/support/fleet_text.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/compat/blockers.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/overview.hpp"
#include "central/ingest/fleet/silence.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ops/health/assessment.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/schema/preflight/blockers.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::fleet {

TAPLINE_TO_JSON(WrongClock, controller, offset_ms)

}  // namespace tapline::fleet

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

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
        {"free_bytes", one.free_bytes >= 0 ? Json(one.free_bytes) : Json(nullptr)},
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

/// The fleet, or one bar's part of it.
struct FleetListing {
    health::State state;
    std::vector<fleet::FleetLine> lines;
    fleet::Silence silence;
    std::vector<fleet::WrongClock> clocks;
    std::map<std::string, std::string> bar_of_device{};
    std::set<std::string> switched_off{};  ///< until their bar opens
};

FleetListing read_listing(pg::Session& session, const std::optional<std::string>& only_bar) {
    health::IdleTapFinder idle_taps;
    FleetListing all{
        health::read_state(session, idle_taps),
        fleet::overview(session),
        fleet::find_silence(session),
        fleet::find_wrong_clocks(session)};
    for (const health::Device& device : all.state.devices) {
        all.bar_of_device[device.name] = device.bar;
        if (device.is_in_service() && device.is_off_until_opening(all.state.now)) {
            all.switched_off.insert(device.name);
        }
    }
    std::erase_if(all.silence.controllers, [&all](const fleet::SilentController& one) {
        return all.switched_off.contains(one.name);
    });
    if (only_bar) {
        const std::string name = only_bar->empty() ? "" : fleet::get_bar(session, *only_bar).name;
        const auto keep = [&](auto& list, auto device) {
            std::erase_if(list, [&](const auto& row) {
                return all.bar_of_device[row.*device] != name;
            });
        };
        keep(all.state.devices, &health::Device::name);
        keep(all.lines, &fleet::FleetLine::controller);
        keep(all.silence.controllers, &fleet::SilentController::name);
        keep(all.clocks, &fleet::WrongClock::controller);
    }
    return all;
}

std::string age_of(const std::string& time, health::When now) {
    return age_text(std::max<std::int64_t>(0, now.utc_s - health::when_of(time).utc_s));
}

std::string devices_table(FleetListing& listing) {
    TextTable table(
        {{"DEVICE", 16},
         {"BAR", 12},
         {"STATUS", 8},
         {.title = "REVISION", .width = 12, .drop_order = 2},
         {"WAITING", 7, TextTable::right, 2},
         {"LAST SEEN", 11},
         {.title = "AGENT", .drop_order = 1}}
    );
    const auto revisions = user_revisions_by_journal(listing.state.rollout);
    std::map<std::string, int> journals;
    for (const fleet::FleetLine& one : listing.lines) {
        ++journals[one.controller];
    }
    std::set<std::string> silent;
    for (const fleet::SilentController& one : listing.silence.controllers) {
        silent.insert(one.name);
    }
    std::set<std::string> online;
    for (const health::Device& device : listing.state.devices) {
        if (device.is_in_service() && device.is_online(listing.state.now)) {
            online.insert(device.name);
        }
    }
    const auto or_dash = [](const std::string& text) {
        return text.empty() ? "-" : printable(text);
    };
    for (const fleet::FleetLine& one : listing.lines) {
        const auto own = revisions.find(one.journal_id);
        table.add(
            one.controller,
            or_dash(listing.bar_of_device[one.controller]),
            silent.contains(one.controller)                 ? "silent"
            : listing.switched_off.contains(one.controller) ? "off"
            : online.contains(one.controller) && terminal_columns()
                ? "online"
                : page_word("status.", one.status),
            or_dash(
                own == revisions.end()
                    ? one.revision
                    : revision_name(listing.state.rollout->overview.plan, own->second)
            ),
            one.journal_id.empty() ? "-" : std::to_string(one.waiting),
            one.last_seen ? age_of(*one.last_seen, listing.state.now) : "never",
            or_dash(one.agent_version) + (journals[one.controller] > 1
                                              ? fmt::format("  (journal {:.8})", one.journal_id)
                                              : "")
        );
    }
    std::string text = table.text(terminal_columns());
    if (journals.size() < listing.lines.size()) {
        text += wrapped(
            "A device has one row for each journal, also for a replaced one. You can ignore that "
            "row unless a problem names its card."
        );
    }
    return text;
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
    std::string line = "last heard " + age_text(one.silent_s);
    if (one.change) {
        line += fmt::format(
            "; {} went from {} to {} at {}",
            one.evidence == fleet::UpgradeEvidence::reported ? "it" : "another device",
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
             ? "silent; check their power and network, and then their agent"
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

std::string devices_headline(const std::vector<health::Problem>& problems) {
    const auto critical =
        std::ranges::count(problems, ProblemSeverity::critical, health::severity_of);
    const auto warnings =
        std::ranges::count(problems, ProblemSeverity::warning, health::severity_of);
    return critical + warnings > 0
               ? verdict_line(critical, warnings, 0)
               : "No problem was found here; `tapline-central status` checks more.\n";
}

void list_fleet(const Context& context, const std::optional<std::string>& only_bar) {
    pg::Session session =
        context.json ? pg::Session(context.connect_options()) : connect_in_zone(context, "");
    session.run("SET jit = off");
    const auto terms = fleet::journal_terms(session);
    const auto buffers =
        context.json ? buffer_seconds(session) : std::map<std::string, std::int64_t>();
    FleetListing listing = read_listing(session, only_bar);
    Json lines = Json::array();
    for (const fleet::FleetLine& one : listing.lines) {
        const auto buffer = buffers.find(one.journal_id);
        lines.push_back(
            line_json(one, buffer == buffers.end() ? std::nullopt : std::optional(buffer->second))
        );
    }
    health::State& state = listing.state;
    state.policy = context.settings().alerts.policy;
    auto problems = health::find_problems(state);
    health::remove_accepted(health::accepted_names(state), problems);
    if (const auto problem = health::no_central_problem(state)) {
        problems.insert(problems.begin(), *problem);
    }
    Json json{
        {"fleet", lines},
        {"journal_revisions", terms.known},
        {"journal_minimum", terms.minimum.empty() ? Json(nullptr) : Json(terms.minimum)},
        {"silent", silence_json(listing.silence)},
        {"wrong_clocks", listing.clocks},
        {"problems", problems_json(problems)},
        {"upgrades_readable", listing.silence.history_readable}};
    std::string text = devices_headline(problems) + devices_table(listing);
    if (!terms.minimum.empty()) {
        text += fmt::format(
            "Since {}, journals must be at {} or later.\n", terms.contract, terms.minimum
        );
    }
    if (state.rollout) {
        json["rollout"] = rollout_json(state.rollout->overview);
        text += "\n" + rollout_text(state.rollout->overview);
    }
    text += problems_text(problems, state.now) + silence_text(listing.silence) +
            wrong_clocks_text(listing.clocks);
    print(
        context,
        json,
        lines.empty() ? "No devices; `tapline-central devices enroll NAME` adds one.\n" : text
    );
}

void compat_of(Context& context, CompatOptions options) {
    pg::Session session(context.connect_options());
    if (const auto overview = rollout::read_overview(session)) {
        options.revision = overview->plan.id_of(options.revision);
    }
    auto known = fleet::journal_terms(session).known;
    const auto published = compat::published_revisions(session);
    known.insert(known.end(), published.begin(), published.end());
    const std::string required =
        std::ranges::contains(known, options.revision)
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
                  "it: `tapline-central devices retire NAME --reason WHY`\n",
                  blockers_text(found),
                  counted(found.size(), "journal blocks", "journals block"),
                  required
              )
    );
    context.exit_code = found.empty() ? 0 : 1;
}

}  // namespace

void add_fleet_verbs(Command& family, Context& context) {
    const auto only_bar = std::make_shared<std::optional<std::string>>();
    const auto list = [&context, only_bar] { list_fleet(context, *only_bar); };
    family.allow_subcommand();
    // `devices --bar X approve --all` must not look as if it were limited to that bar.
    const auto take_bar = [&family, only_bar](const std::string& name) {
        if (family.got_subcommand()) {
            throw Error(
                ErrorKind::usage, "usage", "--bar is misplaced", "put it after the subcommand"
            );
        }
        *only_bar = name;
    };
    family.add_option_function("--bar", take_bar, "list only this bar's devices")
        ->type_name("NAME");
    family.callback([&family, list] {
        if (!family.got_subcommand()) {
            list();
        }
    });
    Command* listing = add_verb(
        family,
        context,
        "list",
        "list the devices and their problems; this is the default",
        {.examples = {"tapline-central devices list --bar Harbour"},
         .notes = "A device is silent after 3 minutes, or later if its heartbeat is slower. "
                  "Problems don't change the exit code."}
    );
    add_bar_filter(*listing, *only_bar);
    listing->callback(list);
    add_show_device_command(family, context);
    const auto options = std::make_shared<CompatOptions>();
    Command* verb = add_revision_verb(
        family,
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
    verb->footer({.examples = {"tapline-central devices compat j0001"}});
}

}  // namespace tapline::cli
