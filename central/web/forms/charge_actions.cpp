// The forms that correct a charged pour, and those that mark a problem as seen. Each is safe to
// submit twice. Blocking.
#include "central/ingest/actions/device_actions.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/handlers.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/views/charge_views.hpp"
#include "common/pour.hpp"

namespace tapline::page {

namespace {

pours::ReceiptId receipt_field(const Action& action) {
    const auto receipt = pours::parse_receipt_id(action.fields.text("id"));
    if (!receipt) {
        refuse("not_found");
    }
    return *receipt;
}

http::Response preview_or_apply(Action& action, pours::CorrectionRequest request) {
    const View& view = action.context.view;
    request.id = pours::to_string(receipt_field(action));
    request.who = action.who();
    request.reason = required_reason(action);
    request.token = action.fields.text("shown");
    const pours::Store store = store_for(view, action.session);
    if (!request.token.empty()) {
        action.outcome = pours::apply_correction(store, request).changed ? "done" : "unchanged";
        return redirect_to(charge_address(request.id));
    }
    const pours::Effect effect = pours::preview_correction(store, request);
    const pours::ChargeValues& before = effect.pour.charge;
    Labels labels = read_labels(
        view,
        action.session,
        {before.guest_id, effect.after.guest_id},
        {before.keg_id, effect.after.keg_id}
    );
    labels.times = read_local_times(view, action.session, {effect.pour.time_us});
    const bool voids = request.kind == pours::CorrectionKind::void_pour;
    const Html confirmation = repeated_form(
        action,
        note(view.translate("correct.reason") + ": " + request.reason) +
            hidden("guest", request.guest) + hidden("shown", effect.token),
        view.translate(voids ? "effect.confirm_void" : "effect.confirm_amend")
    );
    action.outcome = "previewed";
    return answer_with(action.context, effect_page(view, effect, labels, confirmation));
}

}  // namespace

http::Response void_charge(Action& action) {
    pours::CorrectionRequest request;
    request.kind = pours::CorrectionKind::void_pour;
    return preview_or_apply(action, request);
}

http::Response amend_charge(Action& action) {
    const auto guest = choose_guest(action);
    if (!guest) {
        action.outcome = "previewed";
        return answer_with(action.context, guest.error());
    }
    pours::CorrectionRequest request;
    request.guest = *guest;
    request.card = action.fields.trimmed("card");
    request.keg_id = action.fields.trimmed("keg");
    request.volume_ml = volume_field_ml(action);
    request.amount_cents = cents_field(action, "amount");
    return preview_or_apply(action, request);
}

http::Response mark_charge_seen(Action& action) {
    pours::SeenRequest request;
    request.receipt = receipt_field(action);
    request.who = action.who();
    pours::mark_seen(action.session, request);
    return redirect_to(charge_address(pours::to_string(*request.receipt)));
}

http::Response mark_listed_pours_seen(Action& action) {
    pours::SeenRequest request;
    if (const std::string flag = action.fields.text("flag"); !flag.empty()) {
        request.flags = pours::parse_flag(flag);
    }
    constexpr std::int64_t year_9999_us = 253'370'764'800'000'000;
    request.through_us = whole_number("through", action.fields.text("through"), 0, year_9999_us);
    request.who = action.who();
    pours::mark_seen(action.session, request);
    return redirect_to("/");
}

http::Response mark_clock_seen(Action& action) {
    const std::string name = action.fields.text("name");
    actions::mark_clock_seen(action.session, name, action.who());
    return redirect_to("/device?name=" + url_encoded(name));
}

}  // namespace tapline::page
