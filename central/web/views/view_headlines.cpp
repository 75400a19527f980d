#include <algorithm>

#include "central/web/views/views.hpp"

namespace tapline::page {

namespace {

struct Headline {
    std::string name;  ///< its label is the text headline.NAME
    std::string address;
    Html value;
    Html remark;
    bool is_bad = false;
};

/// A figure that couldn't be read must not look like a zero.
Html headline_tile(const View& view, const Headline& headline, bool unread) {
    return html(
        "<a class='figure{}' id='headline-{}' href='{}'><span>{}</span> <b>{}</b> "
        "<small>{}</small></a>",
        {headline.is_bad || unread ? " bad" : "",
         headline.name,
         headline.address,
         view.translate("headline." + headline.name),
         unread ? Html("?") : headline.value,
         unread ? view.translate("frame.unread") : headline.remark}
    );
}

Html online_share(const View& view, const BarState& state) {
    return view.translate.number(state.online) + " / " +
           view.translate.number(state.online + state.offline);
}

Html fleet_tiles(const View& view, const DashboardData& dashboard, const Findings& findings) {
    const auto& translate = view.translate;
    const auto [all, quarantined, today, yesterday] = totals_of(dashboard, findings);
    const Headline online{
        "online",
        "/devices",
        online_share(view, all),
        translate("headline.offline", {translate.number(all.offline)}),
        all.offline > all.off_until_opening};
    const Headline waiting{
        "waiting",
        quarantined > 0 ? "/quarantine" : "/devices",
        translate.number(all.unsent + quarantined),
        translate("headline.quarantined", {translate.number(quarantined)}),
        quarantined > 0};
    const bool unread = dashboard.unread.contains("devices");
    return headline_tile(view, online, unread) +
           headline_tile(view, waiting, unread || dashboard.unread.contains("quarantine"));
}

Html today_tiles(const View& view, const DashboardData& dashboard) {
    const auto& translate = view.translate;
    const auto [all, quarantined, today, yesterday] = totals_of(dashboard, {});
    const Headline volume{
        "volume",
        "/pours?day=today",
        translate.volume(today.volume_ml),
        translate("headline.yesterday", {translate.volume(yesterday.volume_ml)})};
    const Headline money{
        "money",
        "/takings",
        view.money(today.cents),
        translate("headline.yesterday", {view.money(yesterday.cents)})};
    const bool unread = dashboard.unread.contains("yesterday");
    return headline_tile(view, volume, unread) +
           (view.charges() ? headline_tile(view, money, unread) : Html());
}

}  // namespace

Html headline_figures(const View& view, const DashboardData& dashboard, const Findings& findings) {
    return html(
        "<div class='figures'>{}{}</div>",
        {fleet_tiles(view, dashboard, findings), today_tiles(view, dashboard)}
    );
}

Html bar_figures(const View& view, const DashboardData& dashboard, const Findings& findings) {
    const auto sales = [&](std::int64_t cents, std::int64_t ml) {
        return dashboard.unread.contains("yesterday") ? Html("?") : view.sales(cents, ml);
    };
    Table table(view, {"column.bar", "#column.online", "#column.today", "#part.yesterday"});
    for (const BarState& state :
         std::span(findings.bars).first(std::min(findings.bars.size(), dashboard_bars))) {
        const auto today = dashboard.today.find(state.name);
        const auto yesterday = dashboard.takings.find(state.name);
        const Html online = online_share(view, state);
        table.add(
            {bar_name(view, state.name),
             state.offline > state.off_until_opening ? warning(online) : online,
             today == dashboard.today.end() ? sales(0, 0)
                                            : sales(today->second.cents, today->second.volume_ml),
             yesterday == dashboard.takings.end()
                 ? sales(0, 0)
                 : sales(yesterday->second.charged_cents, yesterday->second.charged_ml)}
        );
    }
    return html(
        "<a class='all' href='/bars'>{}</a><div class='plain'>{}</div>",
        {view.translate("list.all", {view.translate.number(std::ssize(findings.bars))}),
         table.whole("devices.none")}
    );
}

}  // namespace tapline::page
