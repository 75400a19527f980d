#include "central/ops/change/report.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <md4c-html.h>

#include "common/error.hpp"
#include "common/json_text.hpp"

namespace tapline::change {

namespace {

/// https://spec.commonmark.org/0.30/#backslash-escapes; a line break would end a list item.
std::string plain(std::string_view text) {
    std::string safe;
    for (const char c : text) {
        if (c == '\n' || c == '\r' || c == '\t') {
            safe += ' ';
            continue;
        }
        if (std::string_view("\\`*_[]<>|#&~").find(c) != std::string_view::npos) {
            safe += '\\';
        }
        safe += c;
    }
    return safe;
}

std::string value_text(const Json& value) {
    if (value.is_string()) {
        return plain(value.get_ref<const std::string&>());
    }
    if (value.is_array() && !value.empty() && value.front().is_string()) {
        std::string text;
        for (const Json& each : value) {
            text += (text.empty() ? "" : "; ") + value_text(each);
        }
        return text;
    }
    return plain(json_text(value));
}

std::string at_text(const Json& object, const char* key) {
    const auto found = object.find(key);
    return found == object.end() ? "" : value_text(*found);
}

const Json* last_of(const std::vector<Event>& events, EventKind kind, const char* key) {
    for (auto event = events.rbegin(); event != events.rend(); ++event) {
        if (event->kind() == kind && event->data.contains(key)) {
            return &event->data.at(key);
        }
    }
    return nullptr;
}

/// A run that goes on after a failure has only the steps that were left.
std::map<std::string, std::int64_t> step_times(const std::vector<Event>& events, EventKind kind) {
    std::map<std::string, std::int64_t> times;
    for (const Event& event : events) {
        if (event.kind() == kind && event.data.contains("steps")) {
            for (const Json& step : event.data.at("steps")) {
                times[step.at("id").get<std::string>()] = step.at("ms").get<std::int64_t>();
            }
        }
    }
    return times;
}

std::string time_text(const std::map<std::string, std::int64_t>& times, const std::string& id) {
    const auto found = times.find(id);
    return found == times.end() ? "" : fmt::format("{} ms", found->second);
}

std::string steps_table(const Change& change, const std::vector<Event>& events) {
    const auto rehearsed = step_times(events, EventKind::rehearsed);
    const auto done = step_times(events, EventKind::migrated);
    std::string text;
    if (!change.plan) {
        return text;
    }
    for (const auto& [lineage, id, digest] : change.plan->steps) {
        text += fmt::format(
            "| {} | {} | {} |\n", plain(id), time_text(rehearsed, id), time_text(done, id)
        );
    }
    return text.empty() ? ""
                        : "\n## Steps\n\n| step | in the rehearsal | in the database |\n"
                          "|---|--:|--:|\n" +
                              text;
}

std::string gates_table(const std::vector<Event>& events) {
    const Json* gates = last_of(events, EventKind::started, "gates");
    if (gates == nullptr) {
        return "";
    }
    std::string text = "\n## Gates of the last run\n\n| gate | | measured |\n|---|---|---|\n";
    for (const Json& gate : *gates) {
        text += fmt::format(
            "| {} | {} | {} |\n",
            at_text(gate, "gate"),
            gate.at("open").get<bool>() ? "ok" : "**no**",
            at_text(gate, "measured")
        );
    }
    return text;
}

/// Tables of their own, or for programs.
bool is_told_elsewhere(const Event& event, std::string_view key) {
    return (event.kind() == EventKind::started && key == "gates") ||
           (event.kind() == EventKind::planned && key != "target" && key != "window" &&
            key != "stamp") ||
           key == "columns" || key == "rows" || key == "prices" || key == "option" ||
           key == "usual";
}

std::string timeline(const std::vector<Event>& events) {
    std::string text = "\n## What happened\n\n";
    for (const Event& event : events) {
        text += fmt::format(
            "- {} **{}** {}{}\n",
            plain(event.at),
            plain(event.event),
            plain(event.who),
            event.from.empty() ? "" : " from " + plain(event.from)
        );
        for (const auto& [key, value] : event.data.items()) {
            if (!is_told_elsewhere(event, key) && !value.empty()) {
                text += fmt::format("  - {}: {}\n", plain(key), value_text(value));
            }
        }
        for (const auto& [name, digest] : event.files) {
            text += fmt::format("  - {}, SHA-256 `{}`\n", plain(name), digest);
        }
    }
    return text;
}

}  // namespace

std::string way_text(const Change& change, const std::vector<Event>& events, bool cut) {
    const auto happened = [&events](EventKind kind) {
        return std::ranges::any_of(events, [kind](const Event& event) {
            return event.kind() == kind;
        });
    };
    const std::pair<const char*, bool> stages[] = {
        {"plan", true},
        {"rehearse", change.rehearsal || happened(EventKind::started)},
        {"approve", change.missing_roles().empty()},
        {"backup", happened(EventKind::backup)},
        {"migrate", happened(EventKind::migrated)},
        {"verify", happened(EventKind::closed)}};
    const bool turned = change.state == State::recovered || change.is_rolling_back();
    const bool failed = change.state == State::failed || change.is_stopped_by_rehearsal();
    char next = cut || turned || failed ? '!' : is_over(change.state) ? ' ' : '>';
    std::string text;
    for (const auto& [name, done] : stages) {
        text += fmt::format("[{}] {} - ", done ? 'x' : std::exchange(next, ' '), name);
    }
    if (turned) {
        return text + fmt::format("[{}] roll back", is_over(change.state) ? 'x' : cut ? '!' : '>');
    }
    if (change.state == State::closed && change.interrupted) {
        return text + "[x] close - [!] roll back";
    }
    return text + (change.rejection                   ? "[x] reject"
                   : change.state == State::abandoned ? "[x] abandon"
                   : change.state == State::split     ? "[x] split"
                   : is_over(change.state)            ? "[x] close"
                                                      : "[ ] close");
}

std::string report_markdown(
    const Change& change,
    const std::vector<Event>& events,
    bool cut,
    const std::string& next,
    bool taken_back_now
) {
    const Plan plan = change.plan.value_or(Plan());
    std::string text = fmt::format(
        "# {}: {}\n\n| | |\n|---|---|\n| database | {} |\n| state | {}{} |\n| plan | `{}` |\n",
        change.id,
        plain(plan.title),
        plain(plan.database),
        taken_back_now ? "being rolled back" : to_string(change.state),
        cut && change.state != State::failed ? ", but its process has ended" : "",
        plain(plan.digest)
    );
    if (!change.failure.message.empty() && !taken_back_now) {
        text += fmt::format("| failure | {} |\n", plain(change.failure.message));
    }
    if (change.is_stopped_by_rehearsal()) {
        text += fmt::format("| rehearsal | FAILED: {} |\n", plain(change.rehearsal_failure));
    }
    if (const auto& rejection = change.rejection) {
        text += fmt::format(
            "| rejected | {}: {} |\n", plain(rejection->by.who), plain(rejection->comment)
        );
    }
    for (const auto& [role, person] : change.people) {
        text += fmt::format("| {} | {}, {} |\n", role, plain(person.who), plain(person.at));
    }
    text += fmt::format("\n```\n{}\n```\n", way_text(change, events, cut));
    if (!next.empty()) {
        text += fmt::format("\nNext: {}\n", next);
    }
    return text + steps_table(change, events) + gates_table(events) + timeline(events);
}

std::string report_html(const std::string& title, const std::string& markdown) {
    std::string safe_title;
    for (const char c : title) {
        safe_title += c == '<' ? "&lt;" : c == '&' ? "&amp;" : std::string(1, c);
    }
    std::string page = fmt::format(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width\">\n<title>{}</title>\n"
        "<style>\nbody {{ font: 16px/1.5 sans-serif; max-width: 60rem; margin: 2rem auto; "
        "padding: 0 1rem; overflow-wrap: anywhere }}\n"
        "pre {{ white-space: pre-wrap }}\n"
        "table {{ border-collapse: collapse }}\n"
        "td, th {{ border-bottom: 1px solid #ccc; padding: .3rem .8rem; text-align: left; "
        "vertical-align: top }}\n"
        "@media (prefers-color-scheme: dark) {{ :root {{ color-scheme: dark }} }}\n</style>\n",
        safe_title
    );
    const auto append = [](const char* part, MD_SIZE size, void* to) {
        static_cast<std::string*>(to)->append(part, size);
    };
    if (md_html(
            markdown.data(),
            static_cast<MD_SIZE>(markdown.size()),
            append,
            &page,
            MD_FLAG_TABLES | MD_FLAG_NOHTML,
            0
        ) != 0) {
        throw Error(
            ErrorKind::data,
            "report",
            "the report can't be rendered as HTML",
            "leave out --html to get Markdown"
        );
    }
    return page + "</html>\n";
}

}  // namespace tapline::change
