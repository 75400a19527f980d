#include "central/ops/webhook/receiver.hpp"

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"

namespace tapline::webhook {

namespace {

std::string setting_key(const std::string& table, Format format) {
    return format == Format::json ? table + ".webhooks"
                                  : fmt::format("{}.{}_webhooks", table, format_name(format));
}

bool has_http_scheme(const std::string& url) {
    const std::string lower = lower_case(url);
    return lower.starts_with("https://") || lower.starts_with("http://");
}

}  // namespace

std::string Receiver::host() const {
    const std::size_t start = url.find("//");
    std::string rest = start == std::string::npos ? url : url.substr(start + 2);
    rest = rest.substr(0, rest.find_first_of("/?#"));
    return printable(rest.substr(rest.rfind('@') == std::string::npos ? 0 : rest.rfind('@') + 1));
}

std::string Receiver::id() const {
    const RowHash digest = sha256(fmt::format("{} {}", format_name(format), url));
    return hex_of(std::string(digest.begin(), digest.begin() + 8));
}

std::string Receiver::parameter(std::string_view name) const {
    const std::size_t query = url.find('?');
    if (query == std::string::npos) {
        return {};
    }
    for (const std::string& pair : split_at(url.substr(query + 1), '&')) {
        std::string_view value = pair;
        if (take_prefix(value, name) && take_prefix(value, "=")) {
            return std::string(value);
        }
    }
    return {};
}

const char* format_name(Format format) {
    constexpr const char* names[] = {"json", "slack", "telegram", "ntfy"};
    return names[static_cast<int>(format)];
}

std::vector<Receiver> read_receivers(ConfigFile& file, const std::string& table) {
    std::vector<Receiver> receivers;
    for (const Format format : {Format::json, Format::slack, Format::telegram, Format::ntfy}) {
        for (const std::string& url : file.texts(setting_key(table, format))) {
            Receiver receiver{format, std::string(trimmed(url))};
            if (!has_item(receivers, receiver)) {
                receivers.push_back(std::move(receiver));
            }
        }
    }
    return receivers;
}

void check_receivers(const std::vector<Receiver>& receivers, const std::string& table) {
    if (receivers.size() > max_receivers) {
        throw Error(
            ErrorKind::usage,
            "config",
            fmt::format("[{}] has more than {} webhooks", table, max_receivers),
            "send to a shared channel or topic instead"
        );
    }
    for (const Receiver& receiver : receivers) {
        const std::string key = setting_key(table, receiver.format);
        if (!has_http_scheme(receiver.url) || receiver.host().empty() ||
            receiver.url.find_first_of(" \t\r\n") != std::string::npos) {
            throw Error(
                ErrorKind::usage,
                "config",
                key + " has an entry that isn't a URL",
                "write the whole URL, with https:// and without spaces"
            );
        }
        if (receiver.format == Format::telegram && receiver.parameter("chat_id").empty()) {
            throw Error(
                ErrorKind::usage,
                "config",
                key + " has a URL that names no chat",
                "write https://api.telegram.org/botTOKEN/sendMessage?chat_id=CHAT"
            );
        }
    }
}

}  // namespace tapline::webhook
