#include <algorithm>

#include "central/web/views/labels.hpp"
#include "central/web/views/view_taps.hpp"
#include "central/web/views/views.hpp"

namespace tapline::page {

namespace {

constexpr std::size_t dashboard_kegs = 4;

/// It is SVG because the content security policy forbids a width in a style attribute.
Html keg_gauge(const View& view, const Keg& keg) {
    const std::int64_t full_ml = keg.size_ml > 0 ? keg.size_ml : usual_keg_ml;
    const std::int64_t percent =
        keg.left_ml <= 0 ? 0 : std::clamp<std::int64_t>(keg.left_ml * 100 / full_ml, 1, 100);
    return html(
        "<span class='gauge'><svg aria-hidden='true'><rect width='{}%' "
        "height='100%'/></svg><span>{}</span></span>",
        {percent, view.translate.volume(keg.left_ml)}
    );
}

Html keg_estimate(const View& view, const Keg& keg) {
    const auto& translate = view.translate;
    const auto lasts_s = keg.lasts_s();
    if (keg.left_ml <= 0) {
        return html("<span class='badge warning'>{}</span>", {translate("kegs.empty")});
    }
    const Html text =
        lasts_s ? translate("kegs.in", {translate.duration(*lasts_s)}) : translate("kegs.idle");
    return keg.is_low ? html("<span class='badge notice'>{}</span>", {text}) : text;
}

Html keg_form(const View& view) {
    const auto& translate = view.translate;
    if (!view.may(Role::settle)) {
        return needs_role(view, Role::settle);
    }
    const std::string example = bulk_measure(19'000, translate.units, 0).text();
    Html choices;
    for (const std::string what : {"tap", "correct", "remove"}) {
        choices += radio_button("as", what, translate("keg." + what));
    }
    const Html fields = html(
        "<fieldset><legend>{}</legend>{}</fieldset><div class='fields'>{}</div>{}",
        {translate("column.action"),
         choices,
         input(translate("search.tap"), "tap", "inputmode='numeric' required") +
             input(translate("column.beer"), "beer", "maxlength='100'") +
             input(translate("keg.size", {example}), "size", "autocomplete='off'") +
             input(translate("keg.left"), "left", "autocomplete='off'"),
         note(translate("keg.about"))}
    );
    return form(view, "/keg", fields, translate("keg.save"));
}

Html kegs_table(const View& view, const DashboardData& dashboard) {
    const auto& translate = view.translate;
    if (!dashboard.kegs_on_tap) {
        return paragraph(translate("kegs.no_rules"));
    }
    const Slice slice = slice_of(view, dashboard.kegs.size());
    Table table(
        view,
        {"column.tap",
         "column.beer",
         "column.bar",
         "column.left",
         "column.empty",
         "#column.last_day",
         "$column.keg"}
    );
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const Keg& keg = dashboard.kegs[i];
        table.add(
            {keg.tap,
             keg.beer,
             keg.bar,
             keg_gauge(view, keg),
             keg_estimate(view, keg),
             translate.volume(keg.day_ml),
             html("<code>{}</code>", {abbreviated_key(keg.id)})}
        );
    }
    const Html about = note(translate("kegs.about", {translate.number(*dashboard.kegs_on_tap)}));
    return (dashboard.kegs.empty() ? Html() : about) + table.whole("kegs.none") + slice.links;
}

}  // namespace

Html keg_summary(const View& view, const DashboardData& dashboard) {
    if (!dashboard.kegs_on_tap) {
        return paragraph(view.translate("kegs.no_rules"));
    }
    Table table(view, {"column.tap", "column.beer", "column.bar", "column.left", "column.empty"});
    for (const Keg& keg :
         std::span(dashboard.kegs).first(std::min(dashboard.kegs.size(), dashboard_kegs))) {
        table.add({keg.tap, keg.beer, keg.bar, keg_gauge(view, keg), keg_estimate(view, keg)});
    }
    return html(
        "<a class='all' href='/kegs'>{}</a>{}",
        {dashboard.keeps_kegs
             ? view.translate("part.change_keg")
             : view.translate("list.all", {view.translate.number(*dashboard.kegs_on_tap)}),
         table.whole("kegs.none")}
    );
}

Page kegs_page(const View& view, const DashboardData& dashboard) {
    const Html body = dashboard.unread.contains("kegs") ? warning(view.translate("frame.unread"))
                                                        : kegs_table(view, dashboard);
    const Html kegs = html("<section id='kegs'>{}</section>", {body});
    if (dashboard.charges) {
        return {view.translate("part.kegs"), kegs, true};
    }
    const Html changes =
        dashboard.keeps_kegs ? section(view, "change_keg", keg_form(view)) : Html();
    return {
        view.translate("part.kegs"),
        kegs + changes + tap_volumes_section(view, dashboard),
        !view.may(Role::settle)};
}

}  // namespace tapline::page
