#include "common/net/url.hpp"

#include <algorithm>

#include <boost/url/encode.hpp>
#include <boost/url/grammar/alnum_chars.hpp>
#include <boost/url/grammar/lut_chars.hpp>
#include <boost/url/pct_string_view.hpp>

namespace tapline {

namespace urls = boost::urls;
using urls::grammar::lut_chars;

// Boost's parser refuses [fe80::1%eth0], a lone % and all that isn't ASCII, and that of 1.81 takes
// the end of a password with an @ for the host.
UrlParts split_url(const std::string& url) {
    constexpr std::size_t none = std::string::npos;
    const std::size_t start = url.contains("//") ? url.find("//") + 2 : 0;
    const std::size_t end = std::min(url.find_first_of("/?#", start), url.size());
    const std::string authority = url.substr(start, end - start);
    const std::string server = authority.substr(authority.rfind('@') + 1);
    const std::size_t bracket = server.starts_with('[') ? server.find(']') : none;
    const std::size_t colon = bracket == none ? server.rfind(':') : server.find(':', bracket);
    const auto host = bracket == none ? server.substr(0, colon) : server.substr(1, bracket - 1);
    const auto port = colon == none ? std::nullopt : std::optional(server.substr(colon + 1));
    return {authority, server, host, port, url.substr(end)};
}

std::string percent_encoded(std::string_view text, const char* marks) {
    return urls::encode(text, lut_chars(marks) + urls::grammar::alnum_chars);
}

std::string percent_escaped(std::string_view text, const char* special) {
    return urls::encode(text, ~(lut_chars(special) + '%'));
}

std::string percent_decoded(std::string_view text) {
    std::string decoded;
    while (!text.empty()) {
        const std::string_view piece = text.substr(0, text.find('%', 1));
        const auto valid = urls::make_pct_string_view(piece);
        decoded += valid ? valid->decode() : std::string(piece);
        text.remove_prefix(piece.size());
    }
    return decoded;
}

std::string url_encoded(std::string_view text) {
    urls::encoding_opts options;
    options.lower_case = true;
    return urls::encode(text, lut_chars("-._") + urls::grammar::alnum_chars, options);
}

std::optional<std::string> url_decoded(std::string_view text) {
    urls::encoding_opts options;
    options.space_as_plus = true;
    const auto valid = urls::make_pct_string_view(text);
    return valid ? std::optional(valid->decode(options)) : std::nullopt;
}

}  // namespace tapline
