#include "central/web/text/base_path.hpp"

#include "common/strings.hpp"

namespace tapline::page {

namespace {

constexpr std::string_view public_scheme = "https://";

bool is_alphanumeric_or(std::string_view text, const std::string& others) {
    return text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789" + others) ==
           std::string_view::npos;
}

std::string insert_after_each(
    std::string_view text, std::string_view marker, std::string_view addition
) {
    std::string result;
    for (auto at = text.find(marker); at != std::string_view::npos; at = text.find(marker)) {
        result.append(text.substr(0, at + marker.size())).append(addition);
        text.remove_prefix(at + marker.size());
    }
    result.append(text);
    return result;
}

}  // namespace

bool is_public_url(std::string_view url) {
    std::string_view host = url_origin(url);
    const std::string path = lower_case(base_path(url)) + '/';
    return take_prefix(host, public_scheme) && !host.empty() && !host.ends_with(":443") &&
           is_alphanumeric_or(host, ".-:[]") && is_alphanumeric_or(path, "/.-_~") &&
           path.find("//") == std::string::npos && path.find("/.") == std::string::npos;
}

std::string_view url_origin(std::string_view url) {
    return url.substr(0, url.find('/', public_scheme.size()));
}

std::string_view base_path(std::string_view url) {
    url.remove_prefix(url_origin(url).size());
    return url.ends_with('/') ? url.substr(0, url.size() - 1) : url;
}

std::string strip_base_path(std::string_view base, std::string_view target) {
    std::string_view rest = target;
    if (base.empty() || !take_prefix(rest, base)) {
        return std::string(target);
    }
    if (rest.empty() || rest.starts_with('?')) {
        return std::string("/").append(rest);
    }
    return std::string(rest.starts_with('/') ? rest : target);
}

void add_base_path(std::string_view base, http::Response& response) {
    if (base.empty()) {
        return;
    }
    const std::string folder(base.substr(1));
    for (http::Header& header : response.headers) {
        if (header.name == "Location") {
            header.value = std::string(base) + header.value;
        } else if (header.name == "Refresh") {
            header.value = insert_after_each(header.value, "; url=", base);
        } else if (header.name == "Set-Cookie") {
            header.value = insert_after_each(header.value, "; Path=/", folder);
        }
    }
    if (http::find(response.headers, "Content-Type").starts_with("text/html")) {
        // Html escapes every quote in text, so only the page's own attributes match.
        for (const char* attribute : {" href='/", " action='/"}) {
            response.body = insert_after_each(response.body, attribute, folder + '/');
        }
    }
}

}  // namespace tapline::page
