#include "common/wire/user_revisions.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "common/log.hpp"
#include "common/wire/wire_parts.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::wire {

namespace {

constexpr std::array attempt_state_names{"running", "waiting", "applied", "failed"};
constexpr std::size_t max_outcome_message_bytes = 1'000;
constexpr std::size_t max_token_bytes = 64;

/// Ids, digests and codes end up in a URL, in logs and in PostgreSQL, so they must be plain.
std::string read_token(const Reader& reader, const char* name) {
    std::string token = reader.text_or(name);
    const auto plain = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_';
    };
    if (token.size() > max_token_bytes || !std::all_of(token.begin(), token.end(), plain)) {
        malformed(fmt::format("{} must be up to {} of A-Z a-z 0-9 _", name, max_token_bytes));
    }
    return token;
}

/// A state that only a newer agent knows reads as `waiting`, which decides nothing.
AttemptOutcome read_outcome(const Json& json) {
    const Reader reader(json);
    AttemptOutcome outcome;
    outcome.attempt = reader.number("attempt", 1);
    outcome.state = parse_attempt_state(reader.text("state")).value_or(AttemptState::waiting);
    outcome.revision = printable(reader.text_or("revision"), max_token_bytes);
    outcome.code = printable(reader.text_or("code"), max_token_bytes);
    outcome.message = printable(reader.text_or("message"), max_text_bytes);
    return outcome;
}

RevisionOrder read_order(const Json& json) {
    const Reader reader(json);
    RevisionOrder order;
    order.attempt = reader.number("attempt", 1);
    const std::string direction = reader.text("direction");
    if (direction != "upgrade" && direction != "downgrade") {
        malformed("direction must be upgrade or downgrade");
    }
    order.downgrade = direction == "downgrade";
    if (reader.child("target") == nullptr) {
        malformed("target is missing");  // It would read as "downgrade everything".
    }
    order.target = read_token(reader, "target");
    order.steps = reader.list<OrderStep>("steps", max_order_steps, [](const Json& item) {
        const Reader step(item);
        return OrderStep{read_token(step, "id"), read_token(step, "digest")};
    });
    return order;
}

}  // namespace

const char* to_string(AttemptState state) noexcept {
    return attempt_state_names[static_cast<std::size_t>(state)];
}

std::optional<AttemptState> parse_attempt_state(std::string_view name) noexcept {
    for (std::size_t i = 0; i < attempt_state_names.size(); ++i) {
        if (name == attempt_state_names[i]) {
            return static_cast<AttemptState>(i);
        }
    }
    return std::nullopt;
}

Json write(const UserRevisionReport& report) {
    Json json;
    json["head"] = printable(report.head, max_token_bytes);
    json["chain_digest"] = report.chain_digest;
    json["oldest_unacked"] = printable(report.oldest_unacked, max_token_bytes);
    json["accepts_remote"] = report.accepts_remote;
    if (report.outcome) {
        Json& outcome = json["outcome"];
        outcome["attempt"] = report.outcome->attempt;
        outcome["state"] = to_string(report.outcome->state);
        outcome["revision"] = printable(report.outcome->revision, max_token_bytes);
        outcome["code"] = printable(report.outcome->code, max_token_bytes);
        outcome["message"] = printable(report.outcome->message, max_outcome_message_bytes);
    }
    return json;
}

/// Odd texts are escaped rather than refused, because a refused hello would stop the pours.
std::optional<UserRevisionReport> read_revision_report(const Json* json) {
    if (json == nullptr) {
        return std::nullopt;
    }
    const Reader reader(*json);
    UserRevisionReport report;
    report.head = printable(reader.text("head"), max_token_bytes);
    report.chain_digest = printable(reader.text_or("chain_digest"), max_token_bytes);
    report.oldest_unacked = printable(reader.text_or("oldest_unacked"), max_token_bytes);
    report.accepts_remote = reader.flag_or("accepts_remote", true);
    if (const auto* outcome = reader.child("outcome")) {
        report.outcome = read_outcome(*outcome);
    }
    return report;
}

Json write(const UserRevisionDirectives& directives) {
    Json json;
    json["minimum"] = directives.minimum;
    json["app_revisions"] = directives.app_revisions;
    if (directives.order) {
        Json& order = json["order"];
        order["attempt"] = directives.order->attempt;
        order["direction"] = directives.order->downgrade ? "downgrade" : "upgrade";
        order["target"] = directives.order->target;
        order["steps"] = Json::array();
        for (const auto& step : directives.order->steps) {
            order["steps"].push_back({{"id", step.id}, {"digest", step.digest}});
        }
    }
    return json;
}

std::optional<UserRevisionDirectives> read_revision_directives(const Json* json) {
    if (json == nullptr) {
        return std::nullopt;
    }
    const Reader reader(*json);
    UserRevisionDirectives directives;
    directives.minimum = reader.text_or("minimum");
    directives.app_revisions =
        reader.list<std::string>("app_revisions", max_app_revisions, [](const Json& item) {
            if (!item.is_string()) {
                malformed("an item of app_revisions isn't a text");
            }
            return item.get<std::string>();
        });
    if (const auto* order = reader.child("order")) {
        directives.order = read_order(*order);
    }
    return directives;
}

std::string encode(const RevisionFile& file) {
    return dump({{"id", file.id}, {"b64", base64_encode(file.text)}});
}

RevisionFile decode_revision_file(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    const auto* content = reader.child("b64");
    if (content == nullptr || !content->is_string()) {
        malformed("b64 isn't a text");
    }
    return {read_token(reader, "id"), base64_decode(content->get_ref<const std::string&>())};
}

}  // namespace tapline::wire
