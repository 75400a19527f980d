#include "central/web/forms/form_action.hpp"

#include <map>

#include "central/ingest/pours/input.hpp"
#include "central/web/forms/read_labels.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/quantity.hpp"

namespace tapline::page {

namespace {

constexpr std::size_t max_reason_bytes = 1'000;

Page guest_choice_page(const Action& action, const pours::NamesByKey& guests) {
    const View& view = action.context.view;
    std::multimap<std::string, std::string> by_name;
    for (const auto& [id, name] : guests) {
        by_name.emplace(name, id);
    }
    Html choices;
    for (const auto& [name, id] : by_name) {
        // The link leads to the guest's pours, which tell namesakes apart.
        choices +=
            radio_button("guest", id, html("<b>{}</b><br>{}", {name, guest_link(view, id, "")}));
    }
    const Html fields = html(
        "<fieldset><legend>{}</legend>{}</fieldset>",
        {view.translate("guest.several", {action.fields.trimmed("guest")}), choices}
    );
    return {
        view.translate("guest.choose"),
        html(
            "<section>{}</section>", {repeated_form(action, fields, view.translate("preview.show"))}
        )};
}

}  // namespace

std::string required_reason(const Action& action) {
    const std::string reason = action.fields.trimmed("reason");
    if (reason.empty() || reason.size() > max_reason_bytes) {
        refuse("bad_reason");
    }
    return printable(reason, max_reason_bytes);
}

std::optional<std::int64_t> cents_field(const Action& action, const char* name) {
    const std::string typed = action.fields.trimmed(name);
    return typed.empty() ? std::nullopt
                         : std::optional(parse_cents(typed, action.context.view.currency));
}

std::optional<std::int64_t> volume_field_ml(const Action& action) {
    const std::string typed = action.fields.trimmed("volume");
    if (typed.empty()) {
        return std::nullopt;
    }
    const Units units = action.context.view.translate.units;
    // Whoever reads ounces doesn't mean millilitres.
    const bool is_ounces =
        units != Units::metric && typed.find_first_not_of("0123456789.,") == std::string::npos;
    const std::int64_t ml = parse_volume_ml(is_ounces ? typed + "oz" : typed, units);
    return whole_number("volume", std::to_string(ml), 0, max_volume_ml);
}

Html repeated_form(const Action& action, Html fields, const Html& button) {
    for (const char* name :
         {"id",
          "code",
          "through",
          "reason",
          "card",
          "tap",
          "keg",
          "volume",
          "separate",
          "price",
          "amount",
          "candidate"}) {
        if (action.fields.has(name)) {
            fields += hidden(name, action.fields.text(name));
        }
    }
    return form(action.context.view, action.context.request.target, fields, button);
}

std::expected<std::string, Page> choose_guest(const Action& action) {
    std::string typed = action.fields.trimmed("guest");
    const bar::Rules* rules =
        typed.empty() ? nullptr : rules_for(action.context.view, action.session);
    if (rules == nullptr || rules->guests.empty()) {
        return typed;
    }
    const pours::NamesByKey guests = pours::find_guests(action.session, *rules, typed);
    if (guests.empty()) {
        refuse("unknown_guest");
    }
    if (guests.size() > 1) {
        return std::unexpected(guest_choice_page(action, guests));
    }
    return guests.begin()->first;
}

}  // namespace tapline::page
