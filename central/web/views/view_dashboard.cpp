#include <algorithm>
#include <numeric>
#include <set>

#include "central/ops/health/disk_loss.hpp"
#include "central/web/views/view_taps.hpp"
#include "central/web/views/views.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

constexpr std::array<std::string_view, 7> kinds_with_keep_time{
    "fork", "pending", "stuck", "silent", "unheard", "finding", "room"};

Html part_of(
    const View& view, const DashboardData& dashboard, const std::string& name, const Html& body
) {
    const bool unread = dashboard.unread.contains(name == "bars" ? "devices" : name);
    return section(view, name, unread ? paragraph(warning(view.translate("frame.unread"))) : body);
}

/// A phone shows only the heading until the reader opens it.
Html folded_part(
    const View& view, const DashboardData& dashboard, const std::string& name, const Html& body
) {
    return part_of(
        view, dashboard, name, disclosure(view, name, view.translate("part." + name), body)
    );
}

Slice first_rows(const View& view, std::size_t rows, std::size_t most, const char* list) {
    return {
        0,
        std::min(rows, most),
        rows > most ? paragraph(link_to(list, view.translate("list.more"))) : Html()};
}

Html troubles_of(const View& view, const DashboardData& dashboard, const BarState& state) {
    Html lines;
    const std::size_t shown = std::min(state.troubled.size(), dashboard_devices_per_bar);
    for (std::size_t i = 0; i < shown; ++i) {
        const Device& device = dashboard.devices[state.troubled[i]];
        const auto alerts = health::DeviceRules(dashboard).open_problems_of(device);
        Html line = device_link(device.name) + ": " + troubles_in_short(view, alerts);
        // Beside a certificate's last day alone, the card's time would look like the deadline.
        if (std::ranges::contains(kinds_with_keep_time, alerts.front().kind) &&
            dashboard.keeps.contains(device.name)) {
            line += "; " +
                    view.translate("bars.keeps", {keep_time(view, dashboard.keeps, device.name)});
        }
        lines += html("<div>{}</div>", {line});
    }
    const std::size_t kegs = std::min(state.empty_kegs.size(), dashboard_devices_per_bar);
    for (std::size_t i = 0; i < kegs; ++i) {
        const Html tap = link_to("/kegs", dashboard.kegs[state.empty_kegs[i]].tap);
        lines += html("<div>{}: {}</div>", {tap, view.translate("bars.keg_empty")});
    }
    return lines + (shown + kegs < state.troubles() ? "…" : "");
}

Html bars_table(
    const View& view, const DashboardData& dashboard, const Findings& findings, const Slice& slice
) {
    Table table(
        view, {"column.bar", "#headline.money", "#part.devices", "#column.troubled", "column.which"}
    );
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const BarState& state = findings.bars[i];
        const auto today = dashboard.today.find(state.name);
        const Html troubled = view.translate.number(static_cast<std::int64_t>(state.troubles()));
        table.add(
            {bar_name(view, state.name),
             today == dashboard.today.end()
                 ? Html("?")
                 : view.sales(today->second.cents, today->second.volume_ml),
             view.translate.number(state.devices),
             state.troubles() == 0 ? troubled : warning(troubled),
             troubles_of(view, dashboard, state)}
        );
    }
    return table.whole("devices.none") + slice.links;
}

struct TakingsLine {
    std::string name;
    Takings takings{};
    std::int64_t behind = 0;
};

/// The largest difference first. A bar whose devices are all away has a line, too.
std::vector<TakingsLine> takings_lines(const DashboardData& dashboard, const Findings& findings) {
    std::map<std::string, Takings> left = dashboard.takings;
    std::vector<TakingsLine> lines;
    for (const BarState& state : findings.bars) {
        lines.push_back({state.name, left[state.name], state.behind});
        left.erase(state.name);
        if (const auto today = dashboard.today.find(state.name); today != dashboard.today.end()) {
            lines.back().takings.day = today->second.previous_day;
        }
    }
    for (const auto& [name, takings] : left) {
        lines.push_back({name, takings});
    }
    std::ranges::stable_sort(lines, std::greater(), [](const TakingsLine& line) {
        return std::abs(line.takings.difference_ml());
    });
    return lines;
}

void add_takings(const View& view, Table& table, const Html& name, const TakingsLine& line) {
    const auto& translate = view.translate;
    const Takings& one = line.takings;
    Html why;
    if (one.quarantined_ml > 0) {
        why += translate("yesterday.quarantined", {translate.volume(one.quarantined_ml)}) + " ";
    }
    if (one.altered > 0) {
        why += translate("yesterday.altered", {translate.number(one.altered)}) + " ";
    }
    if (one.corrected > 0) {
        why += link_to(
                   "/pours?show=corrected&day=yesterday",
                   translate("yesterday.corrected", {translate.number(one.corrected)})
               ) +
               " ";
    }
    if (one.written_off_ml > 0) {
        why += translate("yesterday.written_off", {translate.volume(one.written_off_ml)}) + " ";
    }
    if (line.behind > 0) {
        why += translate("yesterday.behind", {translate.number(line.behind)});
    }
    const Html difference = translate.volume(one.difference_ml());
    table.add(
        {name,
         translate.volume(one.poured_ml()),
         translate.volume(one.charged_ml),
         view.money(one.charged_cents),
         translate.volume(one.drawn_ml),
         one.difference_ml() == 0 ? difference : warning(difference),
         why}
    );
}

Html takings_table(
    const View& view,
    const DashboardData& dashboard,
    const std::vector<TakingsLine>& lines,
    const Slice& slice
) {
    Table table(
        view,
        {"column.bar",
         "#column.poured",
         "$#column.charged",
         "$#column.money",
         "$#column.drawn",
         "$#column.difference",
         "column.remark"}
    );
    TakingsLine all;
    std::set<std::string> dates;
    for (const TakingsLine& line : lines) {
        dates.insert(line.takings.day);
        for (const auto figure :
             {&Takings::drawn_ml,
              &Takings::charged_ml,
              &Takings::charged_cents,
              &Takings::quarantined_ml,
              &Takings::altered,
              &Takings::corrected,
              &Takings::written_off_ml}) {
            all.takings.*figure += line.takings.*figure;
        }
        all.behind += line.behind;
    }
    if (lines.size() > 1) {
        add_takings(view, table, html("<b>{}</b>", {view.translate("yesterday.all")}), all);
    }
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const Html date = dates.size() > 1
                              ? html(" <time class='note'>{}</time>", {lines[i].takings.day})
                              : Html();
        add_takings(view, table, bar_name(view, lines[i].name) + date, lines[i]);
    }
    const std::string day = dates.empty() ? dashboard.yesterday.day() : joined(dates, " / ");
    return note(
               view.translate("yesterday.about", {day}) + " " +
               csv_link(view, "/yesterday.csv", "takings.csv")
           ) +
           table.whole("pours.none") + slice.links;
}

/// Widths are percentages and there is no viewBox, so that the labels keep their size on a phone.
Html arrival_chart(const View& view, const std::vector<Hour>& hours, std::int64_t most) {
    constexpr std::int64_t top = 24;
    constexpr std::int64_t bottom = 164;
    constexpr std::int64_t hour_percent = 4;
    Html shapes = html(
        "<text y='14'>{0}</text><line x2='100%' y1='{1}' y2='{1}'/><line x2='100%' y1='{2}' "
        "y2='{2}'/>",
        {view.translate("arrival.scale", {view.translate.number(most)}), top, bottom}
    );
    std::int64_t x = 0;
    for (const Hour& hour : hours) {
        std::int64_t y = bottom;
        for (std::size_t i = 0; i < delays.size(); ++i) {
            if (hour.pours[i] > 0) {
                const auto height =
                    std::max<std::int64_t>(2, hour.pours[i] * (bottom - top) / most);
                y -= height;
                shapes += html(
                    "<rect class='{}' x='{}%' y='{}' width='3.4%' height='{}'/>",
                    {delays[i], x, y, height}
                );
            }
        }
        if (x % (4 * hour_percent) == 0) {
            shapes += html("<text x='{}%' y='182'>{}</text>", {x, hour.start.clock()});
        }
        x += hour_percent;
    }
    Html legend;
    for (const std::string delay : delays) {
        legend += html("<li><i class='{}'></i>{}</li>", {delay, view.translate("delay." + delay)});
    }
    return html(
        "<svg class='chart' role='img' aria-label='{}' width='100%' height='190'>{}</svg><ul "
        "class='legend'>{}</ul>",
        {view.translate("part.arrival"), shapes, legend}
    );
}

Html arrival(const View& view, const std::vector<Hour>& hours) {
    Table table(
        view, {"column.time", "#delay.prompt", "#delay.late", "#delay.later", "#delay.unknown"}
    );
    std::int64_t most = 0;
    for (const auto& [start, pours] : hours) {
        most = std::max(most, std::reduce(pours.begin(), pours.end()));
        table.add({time_of(start), pours[0], pours[1], pours[2], pours[3]});
    }
    if (most == 0) {
        return paragraph(view.translate("pours.none"));
    }
    return note(view.translate("arrival.about")) + arrival_chart(view, hours, most) +
           disclosure(view, "hours", view.translate("arrival.table"), table.whole("pours.none"));
}

Html safety(const View& view, const DashboardData& dashboard) {
    const auto& translate = view.translate;
    const auto period = [&](When from, When until, const std::string& what) {
        return from.known() ? time_of(from) + " … " + time_of(until) + ": " + what
                            : translate("safety.none");
    };
    Html last = translate(dashboard.unread.contains("changes") ? "frame.unread" : "safety.none");
    if (!dashboard.changes.empty()) {
        const ChangeSummary& newest = dashboard.changes.front();
        last = link_to("/change?id=" + url_encoded(newest.key()), newest.id + " " + newest.title) +
               ": " + translate.term("state.", newest.state) + ", " + time_of(when_of(newest.at));
    }
    const health::DiskLoss loss = health::disk_loss_of(dashboard);
    const Html lost = translate(
        "disk_loss." + std::string(loss.extent),
        {loss.since.known() ? time_of(loss.since) : Html(loss.receiver)}
    );
    return html(
        "<dl>{}{}{}{}{}</dl>",
        {fact(translate("safety.backup"), time_ago(view, dashboard.backup)),
         fact(translate("safety.disk_loss"), lost),
         fact(
             translate("safety.hold"),
             period(dashboard.hold_since, dashboard.hold_until, dashboard.hold_reason)
         ),
         fact(
             translate("safety.window"),
             period(dashboard.window_from, dashboard.window_until, dashboard.window_title)
         ),
         fact(translate("safety.change"), last)}
    );
}

}  // namespace

Page dashboard_page(const View& view, const DashboardData& dashboard, const Findings& findings) {
    const auto lines = takings_lines(dashboard, findings);
    const Slice takings = first_rows(view, lines.size(), dashboard_bars, "/bars#yesterday");
    Html folded = folded_part(view, dashboard, "arrival", arrival(view, dashboard.hours));
    folded += folded_part(view, dashboard, "safety", safety(view, dashboard));
    folded +=
        folded_part(view, dashboard, "yesterday", takings_table(view, dashboard, lines, takings));
    if (dashboard.rollout) {
        folded += folded_part(
            view, dashboard, "rollout", rollout_summary(view, dashboard.rollout->overview)
        );
    }
    const Html body = html(
        "{}<div class='board'>{}{}{}</div><div class='board folded'>{}</div>",
        {headline_figures(view, dashboard, findings),
         section(view, "needs", problem_summary(view, findings)),
         part_of(view, dashboard, "bars", bar_figures(view, dashboard, findings)),
         part_of(view, dashboard, "kegs", keg_summary(view, dashboard)) +
             (dashboard.charges ? Html() : tap_summary(view, dashboard)),
         folded}
    );
    return {view.translate("part.morning"), body, true};
}

Page bars_page(const View& view, const DashboardData& dashboard, const Findings& findings) {
    const auto lines = takings_lines(dashboard, findings);
    const Html bars = bars_table(view, dashboard, findings, slice_of(view, findings.bars.size()));
    const Html takings = takings_table(view, dashboard, lines, slice_of(view, lines.size()));
    return {
        view.translate("part.bars"),
        part_of(view, dashboard, "devices", bars) + part_of(view, dashboard, "yesterday", takings),
        true};
}

}  // namespace tapline::page
