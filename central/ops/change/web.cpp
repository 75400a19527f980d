#include "central/ops/change/web.hpp"

#include <cstdlib>
#include <filesystem>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/system/child.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::change {

namespace {

constexpr std::size_t most_bytes = std::size_t{8} << 20U;
constexpr std::chrono::seconds longest{20};

/// Mode 0700, gone afterwards.
class Desk {
  public:
    Desk() {
        std::string name = (std::filesystem::temp_directory_path() / "tapline-web-XXXXXX").string();
        if (::mkdtemp(name.data()) != nullptr) {
            directory_ = name;
        }
    }

    ~Desk() {
        std::error_code ignored;
        std::filesystem::remove_all(directory_, ignored);
    }

    Desk(const Desk&) = delete;
    Desk& operator=(const Desk&) = delete;

    [[nodiscard]] std::string put(const char* name, const std::string& text) const {
        const auto file = directory_ / name;
        write_secret_file(file, text);
        return file.string();
    }

  private:
    std::filesystem::path directory_;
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

ChildEnd curl(const std::string& config) {
    const Desk desk;
    const auto environment = process_environment();
    Child child{
        {"/usr/bin/curl", "--disable", "--config", desk.put("config", config)},
        {{"PATH", "/usr/bin:/bin"}},
        "/"};
    for (const char* name : {"https_proxy", "http_proxy", "no_proxy", "SSL_CERT_FILE"}) {
        if (const auto value = environment(name)) {
            child.environment[name] = *value;
        }
    }
    return run_child(child, {longest, most_bytes});
}

constexpr std::string_view common_options =
    "silent\nshow-error\nfail\nproto = \"=http,https\"\nconnect-timeout = 4\n";

}  // namespace

std::optional<std::string> fetch(const std::string& url) {
    try {
        ChildEnd end = curl(fmt::format("{}max-time = 5\nurl = {}\n", common_options, quoted(url)));
        return end.exit_code == 0 ? std::optional(std::move(end.out)) : std::nullopt;
    } catch (const Error&) {
        return std::nullopt;
    }
}

std::string post_json(const std::string& url, const std::string& body) {
    try {
        const Desk desk;
        const ChildEnd end = curl(fmt::format(
            "{}max-time = 10\nheader = \"Content-Type: application/json\"\ndata-binary = "
            "{}\noutput = \"/dev/null\"\nwrite-out = \"%{{http_code}}\"\nurl = {}\n",
            common_options,
            quoted("@" + desk.put("body", body)),
            quoted(url)
        ));
        if (end.exit_code == 0) {
            // For curl an address that has moved is no failure.
            return end.out.starts_with('2') ? "" : "answered " + printable(end.out, 10);
        }
        return end.exit_code == 127 ? "curl isn't installed"
                                    : fmt::format(
                                          "curl {}: {}",
                                          end.exit_code,
                                          printable(end.err.substr(0, end.err.find('\n')), 120)
                                      );
    } catch (const Error& error) {
        return printable_message(error.what(), 120);
    }
}

}  // namespace tapline::change
