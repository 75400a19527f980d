// The texts and the JSON of alerts (docs/reference/alerts.md). Pure.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "central/ops/alerts/decide.hpp"
#include "central/ops/webhook/webhook.hpp"
#include "common/error.hpp"

namespace tapline::alerts {

/// A message counts the problems that it has no room for.
inline constexpr std::size_t max_paragraphs = 8;
inline constexpr std::size_t max_json_problems = 200;

/// Returns at most two: one for all that has begun, and one for all that has ended.
[[nodiscard]] std::vector<webhook::Message> compose(const News& news, const health::State& state);

/// A failure of this central itself, which can't go through the outbox in PostgreSQL.
struct Outage {
    /// Each cause is announced once. It is part of a file's name that outlives upgrades.
    std::string cause;
    std::string detail{};
    std::string hint{};
};

inline constexpr const char* cause_database_lost = "database-lost";
inline constexpr const char* cause_stopped = "stopped";
inline constexpr const char* cause_waiting = "start-waiting";

/// Errors that differ only in numbers, such as a line or a process id, have the same cause.
[[nodiscard]] Outage failed_start(const Error& error);

/// The kind of problem, as messages and `ignore` name it.
[[nodiscard]] std::string outage_kind(const std::string& cause);

[[nodiscard]] webhook::Message outage_message(
    const Outage& outage, const std::string& host, std::int64_t now_s
);

/// Says that the outages with these causes are over.
[[nodiscard]] webhook::Message recovery_message(
    const std::set<std::string>& causes, const std::string& host, std::int64_t now_s
);

[[nodiscard]] webhook::Message test_message(std::int64_t now_s);

/// Restores a message from its Message::json.
[[nodiscard]] webhook::Message parse_message(const std::string& json);

}  // namespace tapline::alerts
