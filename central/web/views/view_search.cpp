#include <algorithm>
#include <array>

#include "central/web/text/search_input.hpp"
#include "central/web/views/charge_views.hpp"
#include "central/web/views/views.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

/// The field keeps what was searched for.
Html search_field(const View& view, std::string_view label, const char* name, Literal attributes) {
    return html(
        "<label>{}<input name='{}' value='{}' autocomplete='off' {}></label>",
        {view.translate(label), name, view.query.text(name), html(attributes)}
    );
}

/// Its label is the text search.NAME, and those of its options are NAME.VALUE.
Html search_menu(
    const View& view, const std::string& name, const std::vector<std::string>& values
) {
    Html options = html("<option value=''>{}</option>", {view.translate("search.any")});
    for (const std::string& value : values) {
        options +=
            menu_option(value, view.query.text(name), view.translate.term(name + ".", value));
    }
    return html(
        "<label>{}<select name='{}'>{}</select></label>",
        {view.translate("search." + name), name, options}
    );
}

Html day_suggestions(const View& view) {
    Html options;
    for (const std::string_view day : day_words) {
        std::string_view forms = view.translate.texts().at("day." + std::string(day));
        options += html("<option value='{}'></option>", {take_until(forms, ' ')});
    }
    return html("<datalist id='days'>{}</datalist>", {options});
}

Html search_form(const View& view, const SearchResult& result) {
    const Labels& labels = result.labels;
    const char* who = view.hides_cards()                     ? "search.card_ending"
                      : labels.shows_names && view.charges() ? "search.who"
                                                             : "column.card";
    const Html main_fields = search_field(view, who, "card", "spellcheck='false'") +
                             search_field(view, "search.day", "day", "list='days'") +
                             search_field(view, "takings.from", "from", "type='date'") +
                             search_field(view, "takings.until", "until", "type='date'");
    const Html more_fields =
        (view.charges()
             ? search_field(
                   view, labels.shows_names ? "search.guest" : "preview.guest", "guest", ""
               )
             : Html()) +
        search_field(view, "search.id", "id", "autocapitalize='none'") +
        search_field(view, "search.start", "start", "type='time'") +
        search_field(view, "search.end", "end", "type='time'") +
        bar_menu(view, result.bars, view.query.text("bar"), "yesterday.all") +
        search_field(view, "search.tap", "tap", "inputmode='numeric'") +
        (view.charges() ? search_field(view, "search.amount", "amount", "") +
                              search_menu(view, "flag", pours::flag_names(INT32_MAX))
                        : Html()) +
        search_menu(view, "show", {"unseen", "corrected"});
    // The title names the flag, so a link from the start page needn't unfold the fields.
    const bool unfolded = std::ranges::any_of(
        std::array{"guest", "id", "start", "end", "bar", "tap", "amount"},
        [&view](const char* name) { return !view.query.text(name).empty(); }
    );
    return html(
        "<section class='screen'><form action='/pours'><div class='fields'>{}</div>{}"
        "<details{}><summary>{}</summary><div class='fields'>{}</div></details>"
        "<button>{}</button></form></section>",
        {main_fields,
         day_suggestions(view) + note(view.translate("search.day_examples")),
         unfolded ? " open" : "",
         view.translate("search.more"),
         more_fields,
         view.translate("devices.search")}
    );
}

Html pour_remarks(const View& view, const pours::SettledPour& pour) {
    Html remarks;
    const auto add = [&remarks](const Html& remark) { remarks += html("<div>{}</div>", {remark}); };
    if (pour.corrections > 0) {
        add(html("<b>{}</b>", {view.translate(pour.voided ? "kind.void" : "kind.amend")}));
    }
    if (pour.time_quality == "bounded" || pour.time_quality == "unknown") {
        add(view.translate(pour.device_time_us ? "time.of_device" : "delay.unknown"));
    }
    for (const std::string& name : pours::flag_names(pour.flags & pours::reported_flags)) {
        const Html flag = view.translate.term("flag.", name);
        add((pour.unseen_flags & pours::parse_flag(name)) != 0 ? warning(flag) : flag);
    }
    return remarks;
}

Html found_pours_table(const View& view, const SearchResult& result) {
    Table table(
        view,
        {"column.poured_at",
         "column.card",
         "$column.guest",
         "column.tap",
         "#column.ml",
         "$#preview.amount",
         "column.bar",
         "column.remark"}
    );
    for (std::size_t i = 0; i < result.found.pours.size(); ++i) {
        const pours::SettledPour& pour = result.found.pours[i];
        const When poured = result.labels.times.at(pour.shown_time_us());
        const Html tap = pour.tap_id ? Html(*pour.tap_id) : Html("–");
        table.add(
            {link_to(charge_address(pours::to_string(pour.receipt)), time_of(poured)),
             view.card(pour.card_uid),
             guest_link(view, pour.charge.guest_id, pour.guest_name),
             pour.beer_name.empty() ? tap : tap + " · " + pour.beer_name,
             view.translate.serving(pour.charge.volume_ml),
             view.money(pour.charge.amount_cents),
             result.places.at(i).bar,
             pour_remarks(view, pour)}
        );
    }
    Html list = table.whole("search.none");
    if (const std::string& next = result.found.next; !next.empty()) {
        list += paragraph(link_to(view.here_with("after", next), view.translate("list.next")));
    }
    return list;
}

Html mark_all_form(const View& view, const SearchResult& result) {
    if (!result.unseen || result.found.pours.empty()) {
        return {};
    }
    if (!view.may(Role::settle)) {
        return needs_role(view, Role::settle);
    }
    const auto& [by_flag, all_pours, through_us] = *result.unseen;
    const auto flag = std::ranges::find(by_flag, result.filter.flags, &pours::FlagCount::flag);
    const std::int64_t count = flag == by_flag.end() ? all_pours : flag->pours;
    return form(
        view,
        "/pours/seen",
        hidden("flag", view.query.text("flag")) + hidden("through", through_us),
        view.translate("seen.all", {view.translate.number(count)})
    );
}

}  // namespace

Page search_page(const View& view, const SearchResult& result) {
    const auto& translate = view.translate;
    Page page{translate("part.search"), search_form(view, result)};
    for (const std::string name : {"flag", "show"}) {
        const std::string key = joined({name, view.query.text(name)}, ".");
        page.title += translate.has(key) ? " · " + translate(key) : Html();
    }
    if (result.input_error) {
        page.body += html("<section>{}</section>", {error_text(view, *result.input_error)});
        page.status = 400;
        return page;
    }
    Html about = translate("search.about", {link_to("/quarantine", translate("part.quarantine"))});
    if (result.filter.from_us && result.filter.until_us) {
        const Html from = time_of(result.labels.times.at(*result.filter.from_us));
        const Html until = time_of(result.labels.times.at(*result.filter.until_us));
        about = translate("search.period", {from, until}) + " " + about;
    }
    if (!result.archived_before.empty()) {
        about += " " + warning(translate("search.archived", {result.archived_before}));
    }
    about += " " + csv_link(view, "/pours.csv" + view.query.query_with("after", ""), "search.csv");
    page.body += section(
        view, "found", note(about) + found_pours_table(view, result) + mark_all_form(view, result)
    );
    return page;
}

}  // namespace tapline::page
