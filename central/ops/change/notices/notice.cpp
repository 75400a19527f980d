#include "central/ops/change/notices/notice.hpp"

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/webhook/webhook.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/json_text.hpp"
#include "common/system/clock.hpp"

namespace tapline::change {

namespace {

const std::map<std::string, std::string>& default_texts() {
    static const std::map<std::string, std::string> texts{
        {"planned", "{change} is planned for {database}: {title}. {detail}"},
        {"ahead", "{change} begins within a week on {database}: {title}. {detail}"},
        {"watch", "Monitoring of {change} on {database} reports {detail}"},
        {"soon", "{change} begins within a day on {database}: {title}. {detail}"},
        {"started",
         "{change} has begun on {database}: {title}. Taps keep pouring. During a hold, their pours "
         "wait on the devices."},
        {"progress", "{change} is running on {database}: {detail}"},
        {"finished", "{change} is done on {database}: {title}"},
        {"failed", "{change} FAILED on {database}: {detail}"},
        {"paused",
         "{change} is unfinished, so no pour is charged on {database}. Taps keep their pours. "
         "Resume it with `change apply`, or roll it back with `change undo`. {detail}"},
        {"overridden",
         "{who} has resumed charging on {database} although {change} is unfinished: {detail}"},
        {"recovered", "{change} was rolled back on {database}: {detail}"}};
    return texts;
}

std::string slack_notice(const std::string& pattern, std::map<std::string, std::string> words) {
    for (auto& [name, value] : words) {
        value = webhook::escape_for_slack(value);
    }
    return notice_text(pattern, words);
}

}  // namespace

std::string notice_text(const std::string& text, const std::map<std::string, std::string>& words) {
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = text[at] == '{' ? text.find('}', at) : std::string::npos;
        const auto word =
            end == std::string::npos ? words.end() : words.find(text.substr(at + 1, end - at - 1));
        if (word == words.end()) {
            out += text[at++];
        } else {
            out += word->second;
            at = end + 1;
        }
    }
    return out;
}

void notify(
    const Settings& settings, Record& record, const std::string& event, const std::string& detail
) {
    if (settings.receivers.empty()) {
        return;
    }
    const Change change = fold(record);
    const std::map<std::string, std::string> words{
        {"change", change.id},
        {"title", change.planned().title},
        {"database", change.planned().database},
        {"who", revision::who()},
        {"detail", detail}};
    const auto own = settings.texts.find(event);
    const std::string& pattern =
        own == settings.texts.end() ? default_texts().at(event) : own->second;
    const std::string text = notice_text(pattern, words);
    const Json details{
        {"event", event},
        {"text", text},
        {"change", words.at("change")},
        {"title", words.at("title")},
        {"database", words.at("database")},
        {"who", words.at("who")},
        {"detail", detail},
        {"window", change.planned().window}};
    Json told = Json::array();
    const webhook::Message message{text, json_text(details), false, slack_notice(pattern, words)};
    for (const webhook::Receiver& receiver : settings.receivers) {
        const std::string why = webhook::send(receiver, message).error;
        told.push_back({{"host", receiver.host()}, {"failed", why}});
        if (!why.empty()) {
            report_lines(fmt::format("notice to {} failed: {}\n", receiver.host(), why));
        }
    }
    record.add(EventKind::notice, {{"about", event}, {"text", text}, {"told", told}});
}

void announce(const pg::ConnectOptions& connect, const Record& record) {
    pg::Session session(connect);
    if (!level::has(session, level::Feature::settling)) {
        return;
    }
    const Change change = fold(record);
    const Window& window = change.planned().window;
    if (is_over(change.state) || window.from.empty()) {
        withdraw_window(session);
        return;
    }
    const std::string text = ascii_json_text(Json{
        {"title", change.planned().title}, {"from", window.from}, {"until", window.until}});
    session.query(
        "INSERT INTO tapline.setting (key, value) VALUES ('planned_window', $1) "
        "ON CONFLICT (key) DO UPDATE SET value = excluded.value, updated_at = now()",
        text
    );
}

void withdraw_window(pg::Session& session) {
    if (level::may(session, "planned_window", "DELETE")) {
        session.run("DELETE FROM tapline.planned_window");
    } else if (level::has(session, level::Feature::settling)) {
        session.run("DELETE FROM tapline.setting WHERE key = 'planned_window'");
    }
}

void send_due_reminder(const Settings& settings, Record& record) {
    const Change change = fold(record);
    const std::string& from = change.planned().window.from;
    // Both are ISO 8601 in UTC, which sorts by time.
    const auto opens_within = [&from](int hours) {
        return from < format_utc(system_clock().now_utc() + std::chrono::hours(hours));
    };
    const int lead_hours = traits_of(change.planned()).reminder_lead_hours;
    if (change.state > State::approved || opens_within(0) || !opens_within(lead_hours)) {
        return;
    }
    const auto event = opens_within(24) ? EventKind::soon : EventKind::ahead;
    if (std::ranges::count(record.events(), event, &Event::kind) == 0) {
        record.add(event, {{"from", from}});
        notify(settings, record, to_string(event), "At " + from + ".");
    }
}

bool Hourly::is_due(std::chrono::steady_clock::time_point now) {
    if (now - last_ < std::chrono::hours(1)) {
        return false;
    }
    last_ = now;
    return true;
}

}  // namespace tapline::change
