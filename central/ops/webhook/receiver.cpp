#include "central/ops/webhook/receiver.hpp"

#include <algorithm>
#include <cctype>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "common/config.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/net/url.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/wire/wire_value.hpp"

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

/// An unescaped /, ? or # in a password ends the authority early, so the password looks like a
/// host.
bool may_have_cut_password(const UrlParts& url) {
    return std::ranges::contains(url.authority, ':') && std::ranges::contains(url.rest, '@');
}

bool has_cut_password(const Receiver& receiver) {
    const UrlParts url = split_url(receiver.url);
    const std::string after_colon = url.authority.substr(url.authority.rfind(':') + 1);
    const bool has_port = after_colon.find_first_not_of("0123456789]") == std::string::npos;
    // Other services have an @ in their paths.
    return may_have_cut_password(url) &&
           (receiver.format == Format::ntfy || (!has_port && url.server == url.authority));
}

}  // namespace

std::string without_url_secrets(std::string text, const std::string& url) {
    constexpr std::size_t shortest_secret = 4;
    const UrlParts parts = split_url(url);
    const std::size_t shown = may_have_cut_password(parts) ? 0 : parts.server.size();
    if (const std::size_t end = parts.authority.rfind('@'); end != std::string::npos) {
        const std::string login = percent_decoded(parts.authority.substr(0, end));
        boost::replace_all(text, wire::base64_encode(login), "***");
        boost::replace_all(text, login.substr(login.find(':') + 1), "***");
    }
    std::string secrets =
        parts.authority.substr(0, parts.authority.size() - shown) + parts.rest + '/';
    secrets += percent_decoded(secrets);
    std::string word;
    char before = '/';
    for (const char c : secrets) {
        if (std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '-') {
            word += c;
            continue;
        }
        const bool is_parameter_name = c == '=' && (before == '?' || before == '&');
        if (word.size() >= (shown == 0 ? 1 : shortest_secret) && !is_parameter_name) {
            boost::replace_all(text, word, "***");
        }
        word.clear();
        before = c;
    }
    return text;
}

std::string Receiver::host() const {
    const UrlParts parts = split_url(url);
    return may_have_cut_password(parts) ? "(hidden)" : printable(parts.server);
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
        constexpr const char* services[] = {
            "any receiver of JSON", "Slack or Discord", "Telegram", "ntfy"};
        const std::string meaning = fmt::format(
            "The URLs of {}, for {}.",
            services[static_cast<int>(format)],
            table == "alerts" ? "alerts" : "notices of changes"
        );
        std::vector<std::string> urls;
        file.load({setting_key(table, format), meaning}, urls);
        for (const std::string& url : urls) {
            Receiver receiver{format, std::string(trimmed(url))};
            if (!std::ranges::contains(receivers, receiver)) {
                receivers.push_back(std::move(receiver));
            }
        }
    }
    return receivers;
}

bool is_http_url(const std::string& url) {
    return has_http_scheme(url) && !Receiver{.url = url}.host().empty() &&
           url.find_first_of(" \t\r\n") == std::string::npos;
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
        if (!is_http_url(receiver.url)) {
            throw Error(
                ErrorKind::usage,
                "config",
                key + " has an entry that isn't a URL",
                "write the whole URL, with https:// and without spaces"
            );
        }
        if (has_cut_password(receiver)) {
            throw Error(
                ErrorKind::usage,
                "config",
                key + " has a URL whose password contains /, ? or #",
                "percent-encode the password: / is %2F, ? is %3F, # is %23 and @ is %40"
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
