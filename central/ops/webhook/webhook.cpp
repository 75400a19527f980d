#include "central/ops/webhook/webhook.hpp"

#include <cctype>

#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::webhook {

namespace {

constexpr std::string_view zero_width_space = "\u200B";

std::string shortened(const std::string& text, std::size_t max_bytes = max_text_bytes) {
    return text.size() <= max_bytes ? text : utf8_prefix(text, max_bytes) + "…";
}

/// Some chats act on @name and [label](url) even in plain text, and have no escape for them.
std::string without_mentions(std::string_view text) {
    std::string out;
    char before = ' ';
    for (const char c : text) {
        if (c == '(' && before == ']') {
            out += zero_width_space;
        }
        out += c;
        if (c == '@' && std::isalnum(static_cast<unsigned char>(before)) == 0) {
            out += zero_width_space;
        }
        before = c;
    }
    return out;
}

std::string slack_body(const Message& message) {
    nlohmann::json body;
    if (message.slack_markup) {
        body["text"] = *message.slack_markup;
    } else {
        body["text"] = escape_for_slack(shortened(message.text));
        body["mrkdwn"] = false;
        body["unfurl_links"] = false;
    }
    return json_text(body);
}

/// Without parse_mode, Telegram reads no markup.
std::string telegram_body(const Receiver& receiver, const Message& message) {
    nlohmann::json body;
    body["chat_id"] = receiver.parameter("chat_id");
    body["text"] = shortened(without_mentions(message.text));
    body["link_preview_options"]["is_disabled"] = true;
    return json_text(body);
}

}  // namespace

std::string escape_for_slack(std::string_view text) {
    std::string out;
    for (const char c : without_mentions(text)) {
        out += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
    }
    return out;
}

Request make_request(const Receiver& receiver, const Message& message) {
    Request request{receiver.url, {"Content-Type: application/json"}, {}};
    switch (receiver.format) {
        case Format::json:
            request.body = message.json;
            break;
        case Format::slack:
            request.body = slack_body(message);
            break;
        case Format::telegram:
            request.body = telegram_body(receiver, message);
            break;
        case Format::ntfy:
            // ntfy takes its orders from headers, so no name goes into one.
            request.headers = {"Content-Type: text/plain; charset=utf-8", "X-Title: tapline"};
            if (message.urgent) {
                request.headers.emplace_back("X-Priority: high");
            }
            request.body = shortened(message.text);
            break;
    }
    return request;
}

std::optional<Message> shorter(const Receiver& receiver, const Message& message) {
    if (make_request(receiver, message).body.size() <= short_text_bytes) {
        return std::nullopt;
    }
    // Escapes make a text up to six times as long.
    for (std::size_t bytes = short_text_bytes;; bytes -= short_text_bytes / 10) {
        Message cut{shortened(message.text, bytes), "", message.urgent};
        auto json = try_parse_json<nlohmann::ordered_json>(message.json);
        if (json.is_object()) {
            json["text"] = cut.text;
            if (json.contains("problems")) {
                json["problems"].clear();
            }
        }
        cut.json = json.is_object() ? json_text(json) : message.json;
        if (bytes == 0 || make_request(receiver, cut).body.size() <= short_text_bytes) {
            return cut;
        }
    }
}

Outcome send(const Receiver& receiver, const Message& message, const std::atomic<bool>* stop) {
    Outcome outcome = post(make_request(receiver, message), stop);
    // Chats refuse a long text with 400. A receiver of JSON would lose its list by such a guess.
    const bool may_be_too_long =
        outcome.status == 413 || (outcome.status == 400 && receiver.format != Format::json);
    if (const auto cut = may_be_too_long ? shorter(receiver, message) : std::nullopt) {
        outcome = post(make_request(receiver, *cut), stop);
    }
    return outcome;
}

}  // namespace tapline::webhook
