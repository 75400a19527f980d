// Small HTTP requests through curl. A URL is usually a secret, so it appears neither in a command
// line nor in an error.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace tapline::webhook {

inline constexpr const char* curl_program = "/usr/bin/curl";

struct Request {
    std::string url;
    std::vector<std::string> headers{};
    std::string body{};
    bool is_get = false;  ///< a GET without a body, for a receiver that takes no POST
};

struct Outcome {
    std::string error;               ///< empty if the receiver answered 2xx
    int status = 0;                  ///< 0 if there was no HTTP answer
    std::int64_t retry_after_s = 0;  ///< the receiver wants no request for so long
    std::string body{};              ///< the beginning of an answer with 2xx
};

/// GET within 5 s, at most 8 MiB. Returns nullopt on any failure.
[[nodiscard]] std::optional<std::string> fetch(const std::string& url);

/// POST within 10 s, or until `stop` becomes true. It follows no redirect, and doesn't throw.
[[nodiscard]] Outcome post(const Request& request, const std::atomic<bool>* stop = nullptr);

}  // namespace tapline::webhook
