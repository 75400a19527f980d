// The alerts and their outbox in PostgreSQL, where they survive restarts and are shared by all
// centrals. Everything here blocks, and throws the errors of pg::Session.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/alerts/decide.hpp"

namespace tapline::alerts {

/// Advances the alerts and queues their messages, in one transaction. It does nothing if another
/// central has recorded a newer state. Returns the number of messages that expired unsent.
[[nodiscard]] std::int64_t record(
    pg::Session& session, Situation situation, const Settings& settings
);

[[nodiscard]] Alerts read_alerts(pg::Session& session);

struct Queued {
    std::int64_t id = 0;
    std::string json;
    std::int64_t attempts = 0;  ///< including this one
    std::int64_t age_s = 0;
};

/// Returns the receiver's oldest message if it is due. No other central gets it for a minute.
[[nodiscard]] std::optional<Queued> claim(pg::Session& session, const webhook::Receiver& receiver);
void remove_message(pg::Session& session, std::int64_t id);
/// Gives the message up. Its webhook counts as failing until note_delivery().
void drop_message(pg::Session& session, std::int64_t id, const std::string& error);
void note_delivery(pg::Session& session, const webhook::Receiver& receiver);
void retry_later(
    pg::Session& session, std::int64_t id, std::int64_t wait_s, const std::string& error
);

struct Backlog {
    std::int64_t messages = 0;
    std::string last_error;
};

[[nodiscard]] Backlog read_backlog(pg::Session& session, const webhook::Receiver& receiver);

/// Returns nullopt if no central has ever looked for problems.
[[nodiscard]] std::optional<std::int64_t> seconds_since_check(pg::Session& session);

/// A longer pause between two checks means that central was down.
[[nodiscard]] inline std::int64_t longest_pause_s(const Settings& settings) {
    return settings.check_s + 50;
}

}  // namespace tapline::alerts
