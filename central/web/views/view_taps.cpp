#include "central/web/views/view_taps.hpp"

#include <algorithm>

namespace tapline::page {

namespace {

constexpr std::size_t dashboard_tap_volumes = 6;

Html tap_table(const View& view, const DashboardData& dashboard, const Slice& slice) {
    if (dashboard.unread.contains("kegs")) {
        return paragraph(warning(view.translate("frame.unread")));
    }
    Table table(view, {"takings.day", "column.tap", "#column.pours", "#takings.volume"});
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const TapVolume& row = dashboard.tap_volumes[i];
        table.add(
            {html("<time>{}</time>", {row.day}),
             (row.bar.empty() ? "" : row.bar + " · ") + std::to_string(row.tap_id),
             view.translate.number(row.pours),
             view.translate.volume(row.volume_ml)}
        );
    }
    return html("<div class='plain sums'>{}</div>{}", {table.whole("pours.none"), slice.links});
}

}  // namespace

Html tap_summary(const View& view, const DashboardData& dashboard) {
    const Slice newest{0, std::min(dashboard.tap_volumes.size(), dashboard_tap_volumes)};
    return section(
        view,
        "taps",
        html("<a class='all' href='/kegs'>{}</a>", {view.translate("takings.7_days")}) +
            tap_table(view, dashboard, newest)
    );
}

Html tap_volumes_section(const View& view, const DashboardData& dashboard) {
    const Html table = tap_table(view, dashboard, slice_of(view, dashboard.tap_volumes.size()));
    return section(view, "taps", note(view.translate("taps.about")) + table);
}

}  // namespace tapline::page
