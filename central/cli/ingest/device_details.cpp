#include "central/cli/ingest/device_details.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/web/data/read.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

std::string device_facts_text(const page::DeviceDetails& details, health::When now) {
    const health::Device& device = details.device;
    std::string text;
    const auto add = [&text](const char* title, const std::string& value) {
        text += value.empty() ? "" : wrapped(printable(value), fmt::format("  {:<12}", title));
    };
    add("Bar", device.bar);
    add("Taps", details.taps.empty() ? "any" : details.taps);
    add("Last seen", time_with_age(device.heard, now));
    add("Waiting",
        fmt::format(
            "{} on the device, {} in quarantine",
            counted(device.unsent, "pour"),
            details.quarantined
        ));
    add("Agent", details.agent_version);
    if (device.free_bytes) {
        const auto lasts = details.keeps.find(device.name);
        add("Free space",
            fmt::format(
                "{} MiB{}",
                *device.free_bytes >> 20,
                lasts == details.keeps.end()
                    ? ""
                    : ", enough for " + span_text(lasts->second) + " without central"
            ));
    }
    if (details.certificate_until.known()) {
        add("Certificate", "ends " + time_with_age(details.certificate_until, now));
    }
    for (const page::JournalLine& journal : details.journals) {
        add("Journal", fmt::format("{} at {}", journal.id, journal.revision));
    }
    return text;
}

void show_device(const Context& context, const std::string& name) {
    pg::Session session = connect_in_zone(context, "");
    health::IdleTapFinder idle_taps;
    page::DeviceDetails details = page::read_device(session, name, idle_taps);
    const auto revisions = user_revisions_by_journal(details.rollout);
    auto journals = nlohmann::ordered_json::array();
    for (page::JournalLine& journal : details.journals) {
        journal.revision =
            revisions.contains(journal.id) ? revisions.at(journal.id) : journal.revision;
        journals.push_back({{"id", journal.id}, {"revision", journal.revision}});
        if (details.rollout) {
            journal.revision = revision_name(details.rollout->overview.plan, journal.revision);
        }
    }
    const health::Device& device = details.device;
    const health::When now = health::read_now(session);
    auto problems = health::problems_of(device, now, details.held);
    if (const auto stopped = health::rollout_problem(details.rollout);
        stopped && details.rollout->overview.pause->failed_device == name) {
        problems.push_back(*stopped);
    }
    print(
        context,
        {{"name", name},
         {"status", device.status},
         {"bar", device.bar},
         {"online", device.is_online(now)},
         {"agent_version", details.agent_version},
         {"waiting", device.unsent},
         {"quarantined_pours", details.quarantined},
         {"journals", journals},
         {"problems", problems_json(problems)}},
        fmt::format(
            "{} is {} and {}.\n{}{}",
            name,
            device.status,
            device.is_online(now) ? "online" : "offline",
            device_facts_text(details, now),
            problems_text(problems, now)
        )
    );
}

}  // namespace

std::map<std::string, std::string> user_revisions_by_journal(
    const std::optional<health::RolloutStatus>& status
) {
    std::map<std::string, std::string> revisions;
    if (status) {
        for (const rollout::JournalStatus& each : status->overview.journals) {
            if (!each.journal.head.empty()) {
                revisions[each.journal.journal_id] = each.journal.head;
            }
        }
    }
    return revisions;
}

void add_show_device_command(Command& family, Context& context) {
    const auto name = std::make_shared<std::string>();
    Command* command = add_verb(
        family,
        context,
        "show",
        "show one device's taps, disk, certificate and problems",
        {.examples = {"tapline-central devices show bar-3"}}
    );
    command->add_option("name", *name, "the device")->required();
    command->callback([&context, name] { show_device(context, *name); });
}

}  // namespace tapline::cli
