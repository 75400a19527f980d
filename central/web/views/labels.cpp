#include "central/web/views/labels.hpp"

#include <fmt/format.h>

#include "central/ingest/pours/settled_pour.hpp"
#include "common/hex.hpp"

namespace tapline::page {

std::string abbreviated_key(const std::string& key) {
    // The word joiner prevents a line break after the ellipsis.
    return is_uuid(key) ? key.substr(0, 4) + "…\u2060" + key.substr(key.size() - 4) : key;
}

std::string name_of(const pours::NamesByKey& names, const std::string& key) {
    const auto found = names.find(key);
    return found == names.end() ? "" : found->second;
}

Html guest_link(const View& view, const std::string& id, const std::string& name) {
    if (id == pours::erased_guest_id) {
        return view.translate("guest.erased");
    }
    // A prepaid card is its own payer.
    if (view.card(id) != id) {
        return view.translate("guest.unnamed", {view.card(id)});
    }
    return link_to(
        "/pours?guest=" + url_encoded(id),
        name.empty() ? view.translate("guest.unnamed", {abbreviated_key(id)}) : Html(name)
    );
}

Html keg_label(const std::string& id, const std::string& beer) {
    return beer.empty() ? abbreviated_key(id) : beer + " (" + abbreviated_key(id) + ")";
}

Html precise_time(const LocalTimes& times, std::optional<std::int64_t> time_us) {
    const When when = time_us ? times.at(*time_us) : When();
    if (!when.known()) {
        return time_of(when);
    }
    return html("<time>{}</time>", {fmt::format("{}:{:02}", when.local(), when.utc_s % 60)});
}

std::string charge_address(const std::string& id) {
    return "/charge?id=" + url_encoded(id);
}

Html guest_input(const View& view, const Labels& labels) {
    return input(
        view.translate(labels.shows_names ? "decide.guest" : "decide.guest_id"),
        "guest",
        "autocomplete='off' maxlength='100'"
    );
}

Html keg_input(const View& view) {
    return input(view.translate("decide.keg"), "keg", "autocomplete='off' list='kegs-on-tap'");
}

Html keg_suggestions(const Labels& labels) {
    std::multimap<std::string_view, std::string_view> by_label;
    for (const auto& [id, label] : labels.kegs_on_tap) {
        by_label.emplace(label, id);
    }
    Html options;
    for (const auto& [label, id] : by_label) {
        options += html("<option value='{}' label='{}'></option>", {id, label});
    }
    return html("<datalist id='kegs-on-tap'>{}</datalist>", {options});
}

Html volume_input(const View& view) {
    constexpr std::int64_t example_ml = 355;
    const std::string example = serving_measure(example_ml, view.translate.units).text();
    return input(view.translate("decide.volume", {example}), "volume", "autocomplete='off'");
}

Html menu_option(const std::string& value, const std::string& chosen, const Html& label) {
    return html(
        "<option value='{}'{}>{}</option>", {value, value == chosen ? " selected" : "", label}
    );
}

Html bar_menu(
    const View& view,
    const std::vector<std::string>& bars,
    const std::string& chosen,
    std::string_view none
) {
    Html options = menu_option("", chosen, view.translate(none));
    for (const std::string& name : bars) {
        options += menu_option(name, chosen, name);
    }
    return bars.empty() ? Html()
                        : html(
                              "<label>{}<select name='bar'>{}</select></label>",
                              {view.translate("column.bar"), options}
                          );
}

Html reason_input(const View& view) {
    return input(view.translate("column.reason"), "reason", "required maxlength='300'");
}

Html radio_button(const char* name, const std::string& value, const Html& label) {
    return html(
        "<label class='choice'><input type='radio' name='{}' value='{}' required>"
        "<span>{}</span></label>",
        {name, value, label}
    );
}

}  // namespace tapline::page
