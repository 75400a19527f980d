// Puts a message into the format of a receiver, and sends it. Pure, except for send().
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "central/ops/webhook/curl.hpp"
#include "central/ops/webhook/receiver.hpp"

namespace tapline::webhook {

/// A longer text is cut. Above 4,096, Telegram refuses it and ntfy turns it into an attachment.
inline constexpr std::size_t max_text_bytes = 4'000;
/// For a receiver that has refused a longer one. Discord takes 2,000 characters, escapes included.
inline constexpr std::size_t short_text_bytes = 1'900;

struct Message {
    std::string text;  ///< plain text, which may contain names that anybody chose
    std::string json;  ///< the whole body for Format::json
    bool urgent = false;
    /// Replaces the text in Slack. It is for the operator's own templates, which may use markup.
    std::optional<std::string> slack_markup{};
};

/// Keeps a text from becoming a mention or a labelled link in Slack and compatible chats.
[[nodiscard]] std::string escape_for_slack(std::string_view text);

[[nodiscard]] Request make_request(const Receiver& receiver, const Message& message);

/// Returns the message with less text, and in JSON without its list of problems; nullopt if it is
/// short already.
[[nodiscard]] std::optional<Message> shorter(const Receiver& receiver, const Message& message);

/// Posts it, and a shorter one if the receiver may have refused its length. Blocking.
[[nodiscard]] Outcome send(
    const Receiver& receiver, const Message& message, const std::atomic<bool>* stop = nullptr
);

}  // namespace tapline::webhook
