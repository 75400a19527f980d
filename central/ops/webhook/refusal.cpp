#include "central/ops/webhook/refusal.hpp"

#include <algorithm>
#include <cstdlib>
#include <ctime>

#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::webhook {

namespace {

std::int64_t header_wait_s(const std::string& header, std::int64_t now_s) {
    std::tm date{};
    return ::strptime(header.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) != nullptr
               ? ::timegm(&date) - now_s
               : std::strtoll(header.c_str(), nullptr, 10);
}

std::int64_t telegram_parameter(const nlohmann::json& answer, const char* name) {
    const bool has_it = answer.contains("parameters") && answer["parameters"].contains(name) &&
                        answer["parameters"][name].is_number_integer();
    return has_it ? answer["parameters"][name].get<std::int64_t>() : 0;
}

}  // namespace

Refusal parse_refusal(const std::string& body, const std::string& retry_after, std::int64_t now_s) {
    constexpr std::size_t max_read_bytes = 4'096;
    const std::string text(trimmed(body).substr(0, max_read_bytes));
    const nlohmann::json answer = try_parse_json(text);
    Refusal refusal;
    refusal.reason = text.starts_with('<') ? "" : text;
    for (const char* key : {"message", "error", "description"}) {
        if (answer.contains(key) && answer[key].is_string()) {
            refusal.reason = answer[key].get<std::string>();
        }
    }
    if (const std::int64_t chat = telegram_parameter(answer, "migrate_to_chat_id"); chat != 0) {
        refusal.reason += "; the new chat_id is " + std::to_string(chat);
    }
    std::ranges::replace_if(
        refusal.reason, [](unsigned char c) { return c < ' ' || c > '~'; }, ' '
    );
    refusal.retry_after_s = std::clamp<std::int64_t>(
        std::max(header_wait_s(retry_after, now_s), telegram_parameter(answer, "retry_after")),
        0,
        max_retry_after_s
    );
    return refusal;
}

}  // namespace tapline::webhook
