#include "central/web/forms/auth_middleware.hpp"

#include <algorithm>
#include <chrono>

#include <sodium.h>
#include <strings.h>

#include <fmt/format.h>

#include "central/web/text/base_path.hpp"
#include "central/web/views/views.hpp"
#include "common/system/clock.hpp"

namespace tapline::page {

namespace {

constexpr const char* user_header = "X-Forwarded-User";
constexpr const char* language_cookie = "tapline_language";
constexpr const char* refresh_s = "30";

bool is_https(const Options& options) {
    const std::string& url = options.settings.url;
    return url.empty() ? !options.tls_key.empty() : url.starts_with("https:");
}

/// With __Host-, browsers let no other host of the domain set it. That prefix requires Path=/,
/// which under a base path would send the session to every other program on the host.
const char* session_cookie_name(const Options& options) {
    if (!base_path(options.settings.url).empty()) {
        return "__Secure-tapline_session";
    }
    return is_https(options) ? "__Host-tapline_session" : "tapline_session";
}

const Translations& words_of(const http::Request& request) {
    return translations_for(fmt::format(
        "{},{}",
        cookie_in(http::find(request.headers, "Cookie"), language_cookie),
        http::find(request.headers, "Accept-Language")
    ));
}

/// The server lets an expired certificate through, so that devices can renew theirs.
bool is_trusted_proxy(const Options& options, const http::Peer& peer) {
    return !options.proxy_roots.empty() && peer.certificate == http::Peer::Certificate::ours &&
           peer.name == options.settings.proxy_name &&
           peer.not_after_ms > system_clock().now_utc().time_since_epoch().count();
}

/// A proxy on this machine connects from the loopback, too, for anybody.
bool is_on_this_machine(const RequestContext& context) {
    const http::Headers& headers = context.request.headers;
    return context.options.loopback && context.options.settings.url.empty() &&
           context.options.proxy_roots.empty() && is_loopback_host(http::find(headers, "Host")) &&
           http::find(headers, "X-Forwarded-For").empty() &&
           http::find(headers, "Forwarded").empty();
}

}  // namespace

int status_of(const Error& error) {
    const std::string& code = error.code();
    if (code == "not_found" || code == "not_in_quarantine" || code == "unknown_change" ||
        code == "no_such_pour" || code == "unknown_gap") {
        return 404;
    }
    if (code == "pour_gone" || code == "pour_changed" || code == "out_of_range") {
        return 409;
    }
    if (code == "too_many_attempts") {
        return 429;
    }
    const ErrorKind kind = error.kind();
    return kind == ErrorKind::usage     ? 400
           : kind == ErrorKind::refused ? 403
           : kind == ErrorKind::bug     ? 500
                                        : 503;
}

RequestContext::RequestContext(const Options& of_page, const http::Request& asked)
    : options(of_page),
      request(asked),
      view{words_of(asked)},
      cookie(cookie_in(http::find(asked.headers, "Cookie"), session_cookie_name(of_page))) {
    view.zone = options.settings.zone;
    view.masks_cards = options.settings.masks_cards;
    view.translate.units = options.settings.units;
    view.currency = options.settings.currency;
}

void refuse(const char* code) {
    throw Error(
        ErrorKind::refused,
        code,
        std::string(translations_for("en").texts().at(std::string("error.") + code))
    );
}

void identify(RequestContext& context, pg::Session& session) {
    View& view = context.view;
    const auto& headers = context.request.headers;
    const auto named = std::ranges::count_if(headers, [](const http::Header& header) {
        return ::strcasecmp(header.name.c_str(), user_header) == 0;
    });
    if (named > 0) {
        // Of two, one is the client's own, which the proxy failed to remove.
        if (named > 1 || !is_trusted_proxy(context.options, context.request.peer)) {
            refuse("proxy_not_trusted");
        }
        view.by_proxy = true;
        context.named_by_proxy = account_name(http::find(headers, user_header));
        view.account = find_account(session, context.named_by_proxy);
        if (!view.account) {
            refuse("no_account");
        }
    } else if (!context.cookie.empty()) {
        view.account = account_of_session(session, context.cookie);
    }
    view.admitted = view.account || (is_on_this_machine(context) && !has_accounts(session));
    if (view.account) {
        view.form_token = to_hex(sha256(context.cookie + view.account->form_key));
    }
}

void check_origin(const RequestContext& context) {
    const auto& headers = context.request.headers;
    const std::string& url = context.options.settings.url;
    const std::string own = url.empty() ? fmt::format(
                                              "{}://{}",
                                              is_https(context.options) ? "https" : "http",
                                              http::find(headers, "Host")
                                          )
                                        : std::string(url_origin(url));
    if (http::find(headers, "Origin") != own) {
        refuse("other_origin");
    }
}

void check_form(const RequestContext& context, const Fields& fields, Role needed) {
    const View& view = context.view;
    if (!view.account) {
        refuse(view.admitted ? "only_shows" : "session_ended");
    }
    const std::string token = fields.text("token");
    if (token.size() != view.form_token.size() ||
        sodium_memcmp(token.data(), view.form_token.data(), token.size()) != 0) {
        refuse("forged_form");
    }
    if (!view.may(needed)) {
        refuse("role_too_low");
    }
}

http::Response answer_with(const char* type, std::string body, int status) {
    http::Response response(status);
    response.body = std::move(body);
    response.headers = {
        {"Content-Type", std::string(type) + "; charset=utf-8"},
        {"Content-Security-Policy",
         "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri "
         "'none'; "
         "frame-ancestors 'none'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        // With no-referrer, browsers would send the page's own forms with "Origin: null".
        {"Referrer-Policy", "same-origin"},
        {"Cache-Control", "no-store"}};
    return response;
}

http::Response answer_with(const RequestContext& context, const Page& page, int status) {
    http::Response response = answer_with("text/html", document(context.view, page), status);
    if (page.refreshes && !context.view.query.has("still")) {
        // Without an address, a browser whose address has a #fragment only scrolls to it again.
        const std::string& target = context.request.target;
        response.headers.push_back(
            {"Refresh",
             fmt::format("{}; url={}", refresh_s, is_local_target(target) ? target : "/")}
        );
    }
    return response;
}

http::Response answer_with(
    const RequestContext& context, const Error& error, const std::string& next
) {
    const View& view = context.view;
    const int status = status_of(error);
    const Html text = error_text(view, error);
    if (error.code() == "session_ended" || error.code() == "wrong_password" || status == 429) {
        return answer_with(context, login_page(view, next, text), status);
    }
    // A screen on the wall comes back by itself when the database does.
    const bool again = status == 503 && context.request.method == "GET";
    return answer_with(
        context,
        Page{view.translate("error.title"), html("<section>{}</section>", {text}), again},
        status
    );
}

http::Response csv_download(const std::string& name, std::string body) {
    http::Response response = answer_with("text/csv", std::move(body));
    response.headers.push_back(
        {"Content-Disposition", "attachment; filename=tapline-" + name + ".csv"}
    );
    return response;
}

http::Response redirect_to(const std::string& target) {
    http::Response response = answer_with("text/plain", "", 303);
    response.headers.push_back({"Location", is_local_target(target) ? target : "/"});
    return response;
}

http::Response choose_language(const View& view) {
    http::Response response = redirect_to(view.here_with("lang", ""));
    response.headers.push_back(
        {"Set-Cookie",
         fmt::format(
             "{}={}; Path=/; Max-Age={}; HttpOnly; SameSite=Lax",
             language_cookie,
             translations_for(view.query.text("lang")).language(),
             365 * day_s
         )}
    );
    return response;
}

http::Header session_cookie(const Options& options, const std::string& value) {
    // Lax, so that a link in a chat opens without a new login. No GET changes anything.
    return {
        "Set-Cookie",
        fmt::format(
            "{}={}; Path=/; Max-Age={}; HttpOnly; SameSite=Lax{}",
            session_cookie_name(options),
            value,
            value.empty() ? 0 : options.settings.session_minutes * 60,
            is_https(options) ? "; Secure" : ""
        )};
}

}  // namespace tapline::page
