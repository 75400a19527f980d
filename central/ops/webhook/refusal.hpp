// Reads why a receiver refused a message, and when it wants the next one. Pure.
#pragma once

#include <cstdint>
#include <string>

namespace tapline::webhook {

inline constexpr std::int64_t max_retry_after_s = 86'400;

struct Refusal {
    std::string reason;  ///< printable ASCII; empty if the answer has none
    std::int64_t retry_after_s = 0;
};

/// `retry_after` is the header, in seconds or as a date. Any body is accepted.
[[nodiscard]] Refusal parse_refusal(
    const std::string& body, const std::string& retry_after, std::int64_t now_s
);

}  // namespace tapline::webhook
