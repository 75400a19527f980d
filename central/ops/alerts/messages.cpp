#include "central/ops/alerts/messages.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/counted.hpp"
#include "common/json_text.hpp"
#include "common/one_line.hpp"
#include "common/problem_catalog.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::alerts {

namespace {

constexpr std::size_t names_shown = 10;
constexpr std::size_t summaries_shown = 3;
constexpr std::size_t max_line_bytes = 600;

struct Item {
    Alert alert;
    std::string remedy{};
    bool urgent = false;
};

/// The problems of one kind in one bar.
using Group = std::vector<const Item*>;

std::string headline(const Group& group, bool begun, const health::State& state) {
    const Alert& first = group.front()->alert;
    const bool silent = first.code == "silent";
    std::vector<std::string> parts;
    parts.reserve(group.size());
    for (const Item* item : group) {
        parts.push_back(silent ? item->alert.device : item->alert.summary);
    }
    if (!silent) {
        return first_few(parts, summaries_shown, " ");
    }
    const std::string names = first_few(parts, names_shown);
    if (!begun) {
        return names + (group.size() == 1 ? " is" : " are") + " no longer silent";
    }
    if (group.size() == 1) {
        return first.summary;
    }
    const auto in_bar = std::ranges::count_if(state.devices, [&first](const auto& device) {
        return device.bar == first.bar && device.is_in_service() && device.heard.known();
    });
    return in_bar == std::ssize(group)
               ? fmt::format(
                     "All {} devices are silent ({}). Check the bar's power and network.",
                     in_bar,
                     names
                 )
               : fmt::format("{} of {} devices are silent ({}).", group.size(), in_bar, names);
}

std::string text_of(const std::vector<Item>& items, bool begun, const health::State& state) {
    std::vector<Group> groups;
    std::map<std::tuple<std::string, std::string, std::string>, std::size_t> places;
    for (const Item& item : items) {
        // The findings of devices are one kind, but each has its own remedy.
        const std::string remedy = item.alert.code == "finding" ? item.remedy : "";
        const auto place =
            places.try_emplace({item.alert.code, item.alert.bar, remedy}, groups.size());
        groups.resize(places.size());
        groups[place.first->second].push_back(&item);
    }
    groups.resize(std::min(groups.size(), max_paragraphs));
    std::vector<std::string> lines;
    std::size_t left_out = items.size();
    for (const Group& group : groups) {
        const Item& first = *group.front();
        lines.push_back(fmt::format(
            "{}{}: {}",
            begun ? "Problem" : "Resolved",
            first.alert.bar.empty() ? "" : " at " + printable(first.alert.bar),
            printable_message(headline(group, begun, state), max_line_bytes)
        ));
        if (!first.remedy.empty()) {
            lines.push_back("What to do: " + printable_message(first.remedy, max_line_bytes));
        }
        left_out -= group.size();
    }
    if (left_out > 0) {
        lines.push_back(fmt::format(
            "And {}; see `tapline-central devices`.", counted(left_out, "other problem")
        ));
    }
    return joined(lines, "\n");
}

webhook::Message make_message(
    const char* event, const std::string& text, const std::vector<Item>& items, std::int64_t now_s
) {
    const bool urgent = std::ranges::any_of(items, &Item::urgent);
    auto problems = nlohmann::ordered_json::array();
    for (std::size_t i = 0; i < std::min(items.size(), max_json_problems); ++i) {
        const Alert& alert = items[i].alert;
        problems.push_back(
            {{"kind", alert.code},
             {"key", alert.subject},
             {"bar", alert.bar},
             {"device", alert.device},
             {"summary", alert.summary},
             {"remedy", items[i].remedy}}
        );
    }
    const nlohmann::ordered_json body{
        {"event", event},
        {"text", text},
        {"at", format_utc(UtcTime(std::chrono::seconds(now_s)))},
        {"urgent", urgent},
        {"count", items.size()},
        {"problems", problems}};
    return {text, json_text(body), urgent};
}

webhook::Message message_about(std::vector<Item> items, bool begun, const health::State& state) {
    std::stable_partition(items.begin(), items.end(), [](const Item& item) { return item.urgent; });
    return make_message(
        begun ? "problem" : "resolved", text_of(items, begun, state), items, state.now.utc_s
    );
}

}  // namespace

std::vector<webhook::Message> compose(const News& news, const health::State& state) {
    std::vector<Item> ended;
    ended.reserve(news.ended.size());
    for (const Alert& alert : news.ended) {
        ended.push_back({alert});
    }
    std::vector<Item> begun;
    begun.reserve(news.begun.size());
    for (const health::Problem& problem : news.begun) {
        begun.push_back(
            {{problem.kind, problem.key, problem.bar, problem.device, health::summary_of(problem)},
             health::remedy_of(problem),
             health::severity_of(problem) == ProblemSeverity::critical}
        );
    }
    std::vector<webhook::Message> messages;
    if (!ended.empty()) {
        messages.push_back(message_about(std::move(ended), false, state));
    }
    if (!begun.empty()) {
        messages.push_back(message_about(std::move(begun), true, state));
    }
    return messages;
}

Outage failed_start(const Error& error) {
    const std::string detail = printable_message(error.what(), max_line_bytes);
    std::string words = error.code() + detail;
    std::erase_if(words, [](char c) { return c >= '0' && c <= '9'; });
    return {"start-" + to_hex(sha256(words)).substr(0, 8), detail, error.hint()};
}

std::string outage_kind(const std::string& cause) {
    if (cause == cause_database_lost) {
        return "database";
    }
    return cause == cause_stopped ? "no_central" : "start_failed";
}

webhook::Message outage_message(const Outage& outage, const std::string& host, std::int64_t now_s) {
    const std::string kind = outage_kind(outage.cause);
    const char* what = kind == "database"     ? "can't write to its database"
                       : kind == "no_central" ? "isn't running"
                                              : "can't start";
    Item item{{kind, host}, outage.hint.empty() ? "" : outage.hint + ". ", true};
    item.remedy += problem_remedy(kind);
    item.alert.summary = fmt::format(
        "Central on {} {}, so no pour is charged. The taps keep their pours.{}",
        host,
        what,
        outage.detail.empty() ? "" : " The cause: " + outage.detail
    );
    return make_message("problem", text_of({item}, true, {}), {item}, now_s);
}

webhook::Message recovery_message(
    const std::set<std::string>& causes, const std::string& host, std::int64_t now_s
) {
    const bool only_database = causes == std::set<std::string>{cause_database_lost};
    const std::string summary = fmt::format(
        "Central on {} {} again.", host, only_database ? "can write to its database" : "serves"
    );
    std::vector<Item> items;
    for (const std::string& cause : causes) {
        if (items.empty() || items.back().alert.code != outage_kind(cause)) {
            items.push_back({{outage_kind(cause), host, "", "", summary}});
        }
    }
    return make_message("resolved", "Resolved: " + printable_message(summary), items, now_s);
}

webhook::Message test_message(std::int64_t now_s) {
    return make_message("test", "This is a test. tapline's alerts will arrive here.", {}, now_s);
}

webhook::Message parse_message(const std::string& json) {
    auto body = try_parse_json<nlohmann::ordered_json>(json);
    if (!body.is_object() || !body["text"].is_string()) {
        return {json, json};
    }
    return {body["text"].get<std::string>(), json, body["urgent"] == true};
}

}  // namespace tapline::alerts
