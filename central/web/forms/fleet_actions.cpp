// The forms for devices and rollouts. Blocking.
#include "central/ingest/actions/device_actions.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/rollout/control.hpp"
#include "central/web/forms/handlers.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

http::Response back_to_device(const Action& action) {
    return redirect_to("/device?name=" + url_encoded(action.fields.text("name")));
}

}  // namespace

std::string chosen_bar(const Action& action) {
    const std::string typed = action.fields.trimmed("new_bar");
    std::string name = typed.empty() ? action.fields.trimmed("bar") : typed;
    const auto [is_new, similar] = actions::check_new_bar(action.session, name);
    // The menu has only existing bars. A script may name a new one there, as at the terminal.
    if (is_new && (!typed.empty() || !similar.empty()) && action.fields.text("create").empty()) {
        throw Error(ErrorKind::usage, "new_bar", similar);
    }
    return name;
}

http::Response approve_devices(Action& action) {
    // A device that has enrolled since the person looked isn't part of the decision.
    const auto shown = split_at(action.fields.text("name"), ' ');
    actions::approve_listed(action.session, shown, action.who(), chosen_bar(action));
    return redirect_to("/devices");
}

http::Response approve_device(Action& action) {
    fleet::approve(action.session, {action.fields.text("name")}, action.who(), "");
    return back_to_device(action);
}

http::Response revoke_device(Action& action) {
    const bool is_new = fleet::revoke(
        action.session, action.fields.text("name"), required_reason(action), action.who()
    );
    action.outcome = is_new ? "done" : "unchanged";
    return back_to_device(action);
}

http::Response move_device(Action& action) {
    const actions::BarMove move{{action.fields.text("name")}, chosen_bar(action)};
    fleet::check_bar_name(move.bar);
    actions::move_to_bar(action.session, move, action.who());
    return back_to_device(action);
}

http::Response pause_rollout(Action& action) {
    rollout::pause(action.session, "", action.who());
    return redirect_to("/rollout");
}

http::Response resume_rollout(Action& action) {
    rollout::resume(action.session, {}, action.who());
    return redirect_to("/rollout");
}

}  // namespace tapline::page
