#include "central/ops/webhook/curl.hpp"

#include <charconv>
#include <cstdlib>
#include <filesystem>

#include <fmt/format.h>

#include "central/ops/webhook/receiver.hpp"
#include "central/ops/webhook/refusal.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/system/child.hpp"
#include "common/system/clock.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/temporary_directory.hpp"

namespace tapline::webhook {

namespace {

constexpr std::size_t most_bytes = std::size_t{8} << 20U;
constexpr std::chrono::seconds longest{20};

std::filesystem::path temporary_directory() {
    std::error_code missing;
    const auto directory = std::filesystem::temp_directory_path(missing);
    return missing ? "/tmp" : directory;
}

/// Mode 0700, gone afterwards.
class Desk {
  public:
    explicit Desk(const std::filesystem::path& parent) : directory_(parent, "tapline-web") {}

    [[nodiscard]] std::string put(const char* name, const std::string& text) const {
        const auto file = directory_.path() / name;
        write_secret_file(file, text);
        return file.string();
    }

  private:
    TemporaryDirectory directory_;
};

/// curl(1), --config: a value in double quotes knows \\ and \".
std::string quoted(const std::string& text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            out += '\\';
        }
        out += c == '\n' || c == '\r' ? ' ' : c;
    }
    return out + "\"";
}

ChildEnd curl(const Desk& desk, const std::string& config, const std::atomic<bool>* stop) {
    const auto environment = process_environment();
    Child child{
        {curl_program, "--disable", "--config", desk.put("config", config)},
        {{"PATH", "/usr/bin:/bin"}},
        "/"};
    for (const char* name :
         {"https_proxy", "HTTPS_PROXY", "http_proxy", "no_proxy", "NO_PROXY", "SSL_CERT_FILE"}) {
        if (const auto value = environment(name)) {
            child.environment[name] = *value;
        }
    }
    return run_child(child, {longest, most_bytes, stop});
}

// With globbing, curl would expand brackets in a URL, or quote the URL in an error.
constexpr std::string_view common_options =
    "silent\nshow-error\ngloboff\nproto = \"=http,https\"\nconnect-timeout = 4\n";

/// The last line of curl's output has the status and Retry-After. The body comes before it.
Outcome outcome_of(const ChildEnd& end, const std::string& url) {
    constexpr std::size_t max_reason_bytes = 200;
    const std::size_t last_line = end.out.rfind('\n') + 1;
    Outcome outcome;
    std::from_chars(end.out.data() + last_line, end.out.data() + end.out.size(), outcome.status);
    if (outcome.status >= 300) {
        const Refusal refusal = parse_refusal(
            end.out.substr(0, last_line),
            end.out.substr(end.out.find(' ', last_line) + 1),
            system_clock().now_utc().time_since_epoch() / std::chrono::seconds(1)
        );
        outcome.retry_after_s = refusal.retry_after_s;
        outcome.error = fmt::format(
            "answered {}{}{}",
            outcome.status,
            refusal.reason.empty() ? "" : ": ",
            without_url_secrets(refusal.reason, url).substr(0, max_reason_bytes)
        );
    } else if (end.exit_code == 127) {
        outcome.error = "curl isn't installed";
    } else if (outcome.status < 200) {
        outcome.error = fmt::format(
            "curl {}: {}",
            end.exit_code,
            printable(
                without_url_secrets(end.err.substr(0, end.err.find('\n')), url), max_reason_bytes
            )
        );
    } else {
        outcome.body = end.out.substr(0, std::min(last_line, max_reason_bytes));
    }
    return outcome;
}

Outcome post_from(const Desk& desk, const Request& request, const std::atomic<bool>* stop) {
    std::string config = fmt::format(
        "{}max-time = 10\nmax-filesize = 65536\n"
        "write-out = \"\\n%{{http_code}} %header{{retry-after}}\"\nurl = {}\n",
        common_options,
        quoted(request.url)
    );
    if (!request.is_get) {
        config += fmt::format("data-binary = {}\n", quoted("@" + desk.put("body", request.body)));
    }
    for (const std::string& header : request.headers) {
        config += fmt::format("header = {}\n", quoted(header));
    }
    return outcome_of(curl(desk, config, stop), request.url);
}

}  // namespace

std::optional<std::string> fetch(const std::string& url) {
    try {
        ChildEnd end = curl(
            Desk(temporary_directory()),
            fmt::format("{}fail\nmax-time = 5\nurl = {}\n", common_options, quoted(url)),
            nullptr
        );
        return end.exit_code == 0 ? std::optional(std::move(end.out)) : std::nullopt;
    } catch (const Error&) {
        return std::nullopt;
    }
}

Outcome post(const Request& request, const std::atomic<bool>* stop) {
    Outcome failure;
    // The alert about a full disk must go out too, and /dev/shm is in memory.
    for (const auto& parent : {temporary_directory(), std::filesystem::path("/dev/shm")}) {
        try {
            return post_from(Desk(parent), request, stop);
        } catch (const Error& error) {
            failure.error = printable_message(error.what(), 120);
            if (error.code() != "write_file") {
                break;
            }
        }
    }
    return failure;
}

}  // namespace tapline::webhook
