// The webhooks of a table in central.toml.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace tapline {
class ConfigFile;
}  // namespace tapline

namespace tapline::webhook {

enum class Format { json, slack, telegram, ntfy };

inline constexpr std::size_t max_receivers = 16;

struct Receiver {
    Format format = Format::json;
    std::string url;  ///< a secret

    /// The part of the URL that may be shown.
    [[nodiscard]] std::string host() const;
    /// A digest that stands for this receiver in stored state.
    [[nodiscard]] std::string id() const;
    /// Returns a value of the URL's query as it is written, or "".
    [[nodiscard]] std::string parameter(std::string_view name) const;

    bool operator==(const Receiver&) const = default;
};

[[nodiscard]] const char* format_name(Format format);

/// Reads `webhooks`, `slack_webhooks`, `telegram_webhooks` and `ntfy_webhooks`, without duplicates.
[[nodiscard]] std::vector<Receiver> read_receivers(ConfigFile& file, const std::string& table);

[[nodiscard]] bool is_http_url(const std::string& url);

/// Throws Error{usage, "config"} for a URL that can't work, or more than max_receivers.
void check_receivers(const std::vector<Receiver>& receivers, const std::string& table);

/// Masks each word of the URL's login, path and query, which curl or a receiver may have quoted.
[[nodiscard]] std::string without_url_secrets(std::string text, const std::string& url);

}  // namespace tapline::webhook
