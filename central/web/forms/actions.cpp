#include "central/web/forms/actions.hpp"

#include <algorithm>

#include "central/ingest/actions/device_actions.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/handlers.hpp"
#include "central/web/views/views.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

http::Response make_token(Action& action) {
    const auto& root = action.context.options.fleet_root;
    if (!root) {
        refuse("no_authority");
    }
    const std::string listed = action.fields.trimmed("taps");
    std::vector<std::int64_t> taps;
    for (std::string_view rest = listed; !rest.empty();) {
        taps.push_back(whole_number("tap", take_until(rest, ','), 0, INT32_MAX));
    }
    const std::string name = action.fields.trimmed("name");
    const actions::TokenRequest request{
        {name, taps, chosen_bar(action)},
        std::chrono::minutes(token_minutes),
        *root,
        action.context.options.fleet_url};
    const auto made = actions::make_token(action.session, request, action.who());
    return answer_with(action.context, token_page(action.context.view, name, made));
}

http::Response log_out(Action& action) {
    end_session(action.session, action.context.cookie);
    http::Response response = redirect_to("/");
    response.headers.push_back(session_cookie(action.context.options, ""));
    return response;
}

struct Route {
    std::string_view target;
    Role role;
    http::Response (*run)(Action&);
};

constexpr Route routes[] = {
    {"/logout", Role::see, log_out},
    {"/password", Role::see, change_own_password},
    {"/quarantine/retry", Role::settle, decide_on_pours},
    {"/quarantine/resolve", Role::settle, decide_on_pours},
    {"/quarantine/dismiss", Role::settle, decide_on_pours},
    {"/quarantine/write-off", Role::settle, decide_on_pours},
    {"/quarantine/lost-guest", Role::settle, replace_lost},
    {"/quarantine/lost-keg", Role::settle, replace_lost},
    {"/charge/void", Role::settle, void_charge},
    {"/charge/amend", Role::settle, amend_charge},
    {"/charge/seen", Role::settle, mark_charge_seen},
    {"/pours/seen", Role::settle, mark_listed_pours_seen},
    {"/keg", Role::settle, change_keg},
    {"/device/clock-seen", Role::settle, mark_clock_seen},
    {"/change/approve", Role::approve, approve_change},
    {"/change/reject", Role::approve, reject_change},
    {"/enrol", Role::approve, make_token},
    {"/approve", Role::approve, approve_devices},
    {"/device/approve", Role::approve, approve_device},
    {"/device/revoke", Role::approve, revoke_device},
    {"/device/move", Role::approve, move_device},
    {"/rollout/pause", Role::settle, pause_rollout},
    {"/rollout/resume", Role::approve, resume_rollout},
};

/// Only fields that are named here, so that no secret and no guest's name gets into the record.
std::string recorded_fields(const Fields& fields) {
    std::vector<std::string> parts;
    for (const std::string name :
         {"id",     "code",  "after",  "through", "as",      "name",    "taps",
          "bar",    "card",  "tap",    "keg",     "beer",    "size",    "left",
          "volume", "price", "amount", "flag",    "new_bar", "comment", "reason"}) {
        if (const std::string value = fields.text(name); !value.empty()) {
            parts.push_back(joined({name, value}, ": "));
        }
    }
    return joined(parts, "; ");
}

/// The address of the page that has this form; empty if there is none to return to.
std::string page_of_form(const std::string& target, const Fields& fields) {
    const std::string path = target.substr(0, target.find('/', 1));
    const auto query = [&fields](const std::string& name) {
        return "?" + name + "=" + url_encoded(fields.text(name));
    };
    if (path == "/quarantine") {
        return fields.text("id").empty() ? path + query("code") : "/pour" + query("id");
    }
    if (path == "/charge" || path == "/change" || path == "/device") {
        return path + query(path == "/device" ? "name" : "id");
    }
    if (path == "/keg") {
        return "/kegs";
    }
    return path == "/enrol" || path == "/rollout" || path == "/approve" ? path : "";
}

AuditEntry audit_entry_of(const RequestContext& context) {
    const auto& account = context.view.account;
    const std::string& target = context.request.target;
    return {
        account ? account->name : context.named_by_proxy,
        context.request.peer.address,
        target.substr(0, target.find('?')),
        "",
        ""};
}

}  // namespace

http::Response Actions::log_in(
    const RequestContext& context, pg::Session& session, const Fields& fields, AuditEntry& entry
) {
    const std::string name = account_name(fields.trimmed("name"));
    const auto account = find_account(session, name);
    // An unknown name may be a password that was typed into the wrong field.
    entry.who = account ? name : "";
    const std::string hash = account ? account->password_hash : "";
    if (!passwords_.matches(context, name, hash, fields.text("password")) || !account) {
        refuse("wrong_password");
    }
    const std::string cookie =
        begin_session(session, *account, context.options.settings.session_minutes);
    entry.outcome = "done";
    record_audit_entry(session, entry);
    http::Response response = redirect_to(fields.text("next"));
    response.headers.push_back(session_cookie(context.options, cookie));
    return response;
}

void Actions::record_refusal(pg::Session& session, const AuditEntry& entry) {
    spdlog::warn(
        "page: {} of '{}' from {}: {}",
        printable(entry.action),
        entry.who,
        entry.address,
        entry.outcome
    );
    if (const MonoTime now = system_clock().now_mono();
        now - minute_began_ >= std::chrono::minutes(1)) {
        minute_began_ = now;
        refusals_.clear();
    }
    // At the login, anybody can give an account's name.
    if (++refusals_[entry.action == "/login" ? "" : entry.who] <= max_recorded_refusals) {
        record_audit_entry(session, entry);
    }
}

Actions::Answer Actions::answer(RequestContext& context, pg::Session& session) {
    AuditEntry entry = audit_entry_of(context);
    Fields fields;
    try {
        identify(context, session);
        entry = audit_entry_of(context);
        check_origin(context);
        fields = Fields(context.request.body);
        if (context.request.target == "/login") {
            return {log_in(context, session, fields, entry)};
        }
        const auto* route = std::ranges::find(routes, context.request.target, &Route::target);
        if (route == std::end(routes)) {
            refuse("not_found");
        }
        entry.detail = context.view.account ? recorded_fields(fields) : "";
        check_form(context, fields, route->role);
        // First the record, so that a kill leaves no action without its line.
        entry.outcome = "begun";
        entry.id = record_audit_entry(session, entry);
        Action action{context, session, fields, passwords_};
        http::Response response = route->run(action);
        access::record_outcome(session, entry.id, action.outcome);
        return {std::move(response), route->role != Role::see};
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        entry.outcome = error.code();
        if (entry.who.empty()) {
            entry.who = context.named_by_proxy;
        }
        if (entry.id == 0) {
            record_refusal(session, entry);
        } else {
            access::record_outcome(session, entry.id, entry.outcome);
        }
        Answer failure{answer_with(context, error, fields.text("next"))};
        // Only a form that has passed authentication is filled in again.
        if (const std::string address = page_of_form(entry.action, fields);
            entry.id != 0 && !address.empty()) {
            failure.refused = {
                entry.action,
                fields,
                error_text(context.view, error),
                address,
                status_of(error),
                error.code()};
        }
        return failure;
    }
}

}  // namespace tapline::page
