// The texts and the JSON of alerts (docs/alerts.md). Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "central/ops/alerts/decide.hpp"
#include "central/ops/webhook/webhook.hpp"

namespace tapline::alerts {

/// A message counts the problems that it has no room for.
inline constexpr std::size_t max_paragraphs = 8;
inline constexpr std::size_t max_json_problems = 200;

/// Returns at most two: one for all that has begun, and one for all that has ended.
[[nodiscard]] std::vector<webhook::Message> compose(const News& news, const health::State& state);

/// Says that the central on this host has lost its database, or has it back.
[[nodiscard]] webhook::Message database_message(
    bool lost, const std::string& host, std::int64_t now_s
);

[[nodiscard]] webhook::Message test_message(std::int64_t now_s);

/// Restores a message from its Message::json.
[[nodiscard]] webhook::Message parse_message(const std::string& json);

}  // namespace tapline::alerts
