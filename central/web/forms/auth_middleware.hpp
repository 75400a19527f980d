// Decides who asks, and whether a form really comes from the page. Frames every answer.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/web/data/options.hpp"
#include "central/web/views/view.hpp"
#include "common/error.hpp"
#include "common/net/http.hpp"

namespace tapline::page {

/// One request on its way through the page.
struct RequestContext {
    RequestContext(const Options& of_page, const http::Request& asked);

    const Options& options;
    const http::Request& request;
    View view;
    std::string cookie;          ///< of the session
    std::string named_by_proxy;  ///< also if there is no such account
    /// Set by a download. It returns the next piece of the body, or "" after the last.
    std::function<std::string(pg::Session&)> more_body;
};

/// Throws an Error that has the text error.CODE in every language.
[[noreturn]] void refuse(const char* code);

/// Fills in who asks. Nobody is admitted without an account, except on the loopback while there are
/// none. Refuses "proxy_not_trusted" and "no_account".
void identify(RequestContext& context, pg::Session& session);

/// Refuses "other_origin".
void check_origin(const RequestContext& context);
/// Refuses "only_shows", "session_ended", "forged_form" and "role_too_low".
void check_form(const RequestContext& context, const Fields& fields, Role needed);

[[nodiscard]] int status_of(const Error& error);

/// With the headers that every answer has.
[[nodiscard]] http::Response answer_with(const char* type, std::string body, int status = 200);
[[nodiscard]] http::Response answer_with(
    const RequestContext& context, const Page& page, int status = 200
);
[[nodiscard]] http::Response answer_with(
    const RequestContext& context, const Error& error, const std::string& next = "/"
);
/// The file is called tapline-NAME.csv, so `name` must not be a user's text.
[[nodiscard]] http::Response csv_download(const std::string& name, std::string body);
[[nodiscard]] http::Response redirect_to(const std::string& target);
/// Keeps the field `lang` in a cookie, and sends the browser to the address without it.
[[nodiscard]] http::Response choose_language(const View& view);
/// An empty value removes it.
[[nodiscard]] http::Header session_cookie(const Options& options, const std::string& value);

}  // namespace tapline::page
