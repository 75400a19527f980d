// The commands `alerts test` and `alerts status`.
#include <iostream>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/alerts/messages.hpp"
#include "central/ops/alerts/pinger.hpp"
#include "central/ops/alerts/store.hpp"
#include "central/ops/health/read.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli {

namespace {

const alerts::Settings& enabled_alerts(const Context& context) {
    const alerts::Settings& settings = context.settings().alerts;
    if (settings.receivers.empty()) {
        throw Error(
            ErrorKind::usage,
            "alerts_off",
            "alerts are off: no webhook is set, or alerts.enabled is false",
            "run `sudo tapline-central settings set alerts.ntfy_webhooks -`; "
            "docs/reference/alerts.md has the other kinds"
        );
    }
    return settings;
}

nlohmann::ordered_json webhook_json(const webhook::Receiver& receiver, const std::string& error) {
    return {{"format", format_name(receiver.format)}, {"host", receiver.host()}, {"error", error}};
}

std::string webhook_line(const webhook::Receiver& receiver, const std::string& outcome) {
    return fmt::format(
        "{} webhook at {}: {}\n", format_name(receiver.format), receiver.host(), outcome
    );
}

/// The test itself needs no database.
void clear_failure(const Context& context, const webhook::Receiver& receiver) {
    try {
        if (context.find_database(context.settings()) || context.stored_database()) {
            pg::Session session(context.connect_options());
            alerts::note_delivery(session, receiver);
        }
    } catch (const Error& error) {
        std::cerr << "note: the delivery isn't recorded: " << printable_message(error.what())
                  << '\n';
    }
}

/// The test uses the file, but alerts use the settings with which central has started.
std::string restart_note(const Context& context) {
    // The service looks at the file once a second.
    constexpr std::chrono::seconds time_to_notice{2};
    std::error_code missing;
    const auto edited = std::filesystem::last_write_time(context.config_file(), missing);
    try {
        pg::Session session(context.connect_options());
        if (const auto now = std::chrono::file_clock::now(); !missing && edited <= now) {
            std::this_thread::sleep_for(edited + time_to_notice - now);
        }
        for (const health::Problem& problem :
             health::find_problems(health::read_server_state(session))) {
            if (problem.code == "restart_needed") {
                return fmt::format(
                    "{} {}\n", health::summary_of(problem), health::remedy_of(problem)
                );
            }
        }
    } catch (const Error&) {
        return {};  // The test itself needs no database.
    }
    return {};
}

void run_alerts_test(Context& context) {
    const auto now_s = system_clock().now_utc().time_since_epoch() / std::chrono::seconds(1);
    const webhook::Message message = alerts::test_message(now_s);
    auto webhooks = nlohmann::ordered_json::array();
    std::string text;
    const std::string& ping_url = context.settings().alerts.ping_url;
    const alerts::Settings& settings =
        ping_url.empty() ? enabled_alerts(context) : context.settings().alerts;
    for (const webhook::Receiver& receiver : settings.receivers) {
        const std::string error = webhook::send(receiver, message).error;
        webhooks.push_back(webhook_json(receiver, error));
        text += webhook_line(receiver, error.empty() ? "delivered" : "FAILED, " + error);
        if (error.empty()) {
            clear_failure(context, receiver);
        } else {
            context.exit_code = 1;
        }
    }
    nlohmann::ordered_json ping;
    if (!ping_url.empty()) {
        const std::string host = webhook::Receiver{.url = ping_url}.host();
        const std::string error = alerts::send_ping(ping_url);
        ping = {{"host", host}, {"error", error}};
        text +=
            fmt::format("ping to {}: {}\n", host, error.empty() ? "counted" : "FAILED, " + error);
        context.exit_code = error.empty() ? context.exit_code : 1;
    }
    const std::string restart = restart_note(context);
    print(
        context,
        {{"webhooks", webhooks}, {"ping", ping}, {"needs_restart", !restart.empty()}},
        text + restart
    );
}

void run_alerts_status(Context& context) {
    const alerts::Settings& settings = enabled_alerts(context);
    pg::Session session(context.connect_options());
    const auto age_s = alerts::seconds_since_check(session);
    const bool checking = age_s && *age_s <= alerts::longest_pause_s(settings);
    context.exit_code = checking ? 0 : 1;
    std::string text = checking
                           ? "central is looking for problems\n"
                           : "NO central is looking for problems; restart it and read its log\n";
    auto webhooks = nlohmann::ordered_json::array();
    for (const webhook::Receiver& receiver : settings.receivers) {
        const alerts::Backlog backlog = alerts::read_backlog(session, receiver);
        webhooks.push_back(webhook_json(receiver, backlog.last_error));
        webhooks.back()["waiting"] = backlog.messages;
        std::string outcome = counted(backlog.messages, "message waits", "messages wait");
        if (!backlog.last_error.empty()) {
            outcome += "; FAILED, " + printable(backlog.last_error);
            context.exit_code = 1;
        }
        text += webhook_line(receiver, outcome);
    }
    auto list = nlohmann::ordered_json::array();
    for (const auto& [key, alert] : alerts::read_alerts(session)) {
        if (alert.phase == alerts::Phase::resolved) {
            continue;
        }
        const char* state = alert.phase == alerts::Phase::firing ? "firing" : "pending";
        list.push_back({{"kind", alert.code}, {"key", alert.subject}, {"state", state}});
        text += fmt::format("{:8} {} {}\n", state, alert.code, printable(alert.subject));
    }
    print(context, {{"checking", checking}, {"webhooks", webhooks}, {"alerts", list}}, text);
}

}  // namespace

void add_alerts_commands(Command& app, Context& context) {
    Command* family = app.add_subcommand("alerts", "check the webhooks that are told of problems");
    family->require_subcommand();
    family->footer({.examples = {"tapline-central alerts test", "tapline-central alerts status"}});
    add_verb(
        *family,
        context,
        "test",
        "send a test message to each webhook, and a ping; exit 1 if one fails"
    )
        ->callback([&context] { run_alerts_test(context); });
    add_verb(*family, context, "status", "list the open alerts; exit 1 if alerts don't go out")
        ->callback([&context] { run_alerts_status(context); });
}

}  // namespace tapline::cli
