#include "central/web/forms/passwords.hpp"

#include "central/web/views/views.hpp"

namespace tapline::page {

namespace {

const Account& account_with_password(const View& view) {
    if (!view.account) {
        refuse("only_shows");
    }
    if (view.by_proxy) {
        refuse("no_password");
    }
    return *view.account;
}

/// Returns the cookie of the new session.
std::string store_new_password(Action& action, Account account) {
    const std::string password = action.fields.text("password");
    if (password != action.fields.text("repeated")) {
        refuse("passwords_differ");
    }
    const std::string old_hash = account.password_hash;
    if (!action.passwords.matches(
            action.context, account.name, old_hash, action.fields.text("current")
        )) {
        refuse("wrong_current_password");
    }
    account.password_hash = hash_password(password);
    if (!replace_password(action.session, account, old_hash)) {
        refuse("wrong_current_password");
    }
    return begin_session(action.session, account, action.context.options.settings.session_minutes);
}

}  // namespace

bool PasswordChecker::matches(
    const RequestContext& context,
    const std::string& name,
    const std::string& hash,
    const std::string& password
) {
    const MonoTime now = system_clock().now_mono();
    if (now - minute_began_ >= std::chrono::minutes(1)) {
        minute_began_ = now;
        wrong_passwords_ = 0;
    }
    // Behind a proxy everybody has the same address.
    const std::string& guesser =
        context.options.settings.url.empty() ? context.request.peer.address : name;
    if (!attempts_.may_try(guesser, now) || wrong_passwords_ >= max_wrong_passwords) {
        refuse("too_many_attempts");
    }
    if (is_password(hash, password)) {
        return true;
    }
    attempts_.failed(guesser, now);
    ++wrong_passwords_;
    return false;
}

Page password_page(const View& view, const Html& problem) {
    const auto& translate = view.translate;
    const Account& account = account_with_password(view);
    const Html title = translate("password.change");
    if (view.query.has("changed")) {
        return {
            title,
            html("<section><p role='status'>{}</p></section>", {translate("password.changed")})};
    }
    constexpr Literal current = "required type='password' autocomplete='current-password'";
    constexpr Literal fresh = "required type='password' autocomplete='new-password'";
    // The name tells a password manager which entry to update.
    const Html fields =
        html(
            "<div hidden><input name='name' autocomplete='username' value='{}'></div>",
            {account.name}
        ) +
        input(translate("password.current"), "current", current) +
        input(translate("password.new", {std::int64_t{min_password_chars}}), "password", fresh) +
        input(translate("password.repeated"), "repeated", fresh);
    return {
        title,
        html(
            "<section>{}{}{}</section>",
            {problem, form(view, "/password", fields, title), note(translate("password.about"))}
        )};
}

http::Response change_own_password(Action& action) {
    const RequestContext& context = action.context;
    const Account& account = account_with_password(context.view);
    try {
        const std::string cookie = store_new_password(action, account);
        http::Response response = redirect_to("/password?changed=1");
        response.headers.push_back(session_cookie(context.options, cookie));
        return response;
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::usage && error.kind() != ErrorKind::refused) {
            throw;
        }
        action.outcome = error.code();
        const Page again = password_page(context.view, error_text(context.view, error));
        return answer_with(context, again, status_of(error));
    }
}

}  // namespace tapline::page
