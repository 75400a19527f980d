#include <algorithm>
#include <numeric>

#include "central/web/views.hpp"

namespace tapline::page {

namespace {

constexpr std::size_t morning_kegs = 8;

Html part_of(const View& view, const Morning& morning, const std::string& name, const Html& body) {
    const bool unread = morning.unread.contains(name == "bars" ? "devices" : name);
    return section(view, name, unread ? paragraph(warning(view.say("frame.unread"))) : body);
}

Slice first_rows(const View& view, std::size_t rows, std::size_t most, const char* list) {
    return {
        0,
        std::min(rows, most),
        rows > most ? paragraph(link_to(list, view.say("list.more"))) : Html()};
}

Html troubles_of(const View& view, const Morning& morning, const BarState& state) {
    Html lines;
    const std::size_t shown = std::min(state.troubled.size(), morning_devices_per_bar);
    for (std::size_t i = 0; i < shown; ++i) {
        const Device& device = morning.devices[state.troubled[i]];
        const auto needs = needs_of(device, morning.now, morning.hold_since.known());
        Html line = device_link(device.name) + ": " + troubles_in_short(view, needs);
        // Beside a certificate's last day alone, the card's time would look like the deadline.
        if (needs.front().kind != "certificate" && morning.keeps.contains(device.name)) {
            line += "; " + view.say("bars.keeps", {keep_time(view, morning.keeps, device.name)});
        }
        lines += html("<div>{}</div>", {line});
    }
    const std::size_t kegs = std::min(state.empty_kegs.size(), morning_devices_per_bar);
    for (std::size_t i = 0; i < kegs; ++i) {
        const Html tap = link_to("/kegs", morning.kegs[state.empty_kegs[i]].tap);
        lines += html("<div>{}: {}</div>", {tap, view.say("bars.keg_empty")});
    }
    return lines + (shown + kegs < state.troubles() ? "…" : "");
}

Html bars_table(
    const View& view, const Morning& morning, const Findings& findings, const Slice& slice
) {
    Table table(view, {"column.bar", "#part.devices", "#column.troubled", "column.which"});
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const BarState& state = findings.bars[i];
        const Html troubled = view.say.number(static_cast<std::int64_t>(state.troubles()));
        table.add(
            {bar_name(view, state.name),
             view.say.number(state.devices),
             state.troubles() == 0 ? troubled : warning(troubled),
             troubles_of(view, morning, state)}
        );
    }
    return table.whole("devices.none") + slice.links;
}

Html kegs_table(const View& view, const Morning& morning, const Slice& slice) {
    const auto& say = view.say;
    if (!morning.kegs_on_tap) {
        return paragraph(say("kegs.no_rules"));
    }
    Table table(
        view,
        {"column.tap",
         "column.beer",
         "column.bar",
         "#column.left",
         "#column.last_day",
         "column.empty"}
    );
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const Keg& keg = morning.kegs[i];
        const auto lasts = keg.lasts_s();
        const Html end = keg.left_ml <= 0 ? warning(say("kegs.empty"))
                         : lasts          ? say("kegs.in", {say.duration(*lasts)})
                                          : say("kegs.idle");
        // The form that resolves a pour asks for the id. The morning page has no room for it.
        const Html beer =
            view.path == "/kegs" ? html("{} <code>{}</code>", {keg.beer, keg.id}) : Html(keg.beer);
        table.add({keg.tap, beer, keg.bar, say.litres(keg.left_ml), say.litres(keg.day_ml), end});
    }
    return (morning.kegs.empty() ? Html()
                                 : note(say("kegs.about", {say.number(*morning.kegs_on_tap)}))) +
           table.whole("kegs.none") + slice.links;
}

struct TakingsLine {
    std::string name;
    Takings takings{};
    std::int64_t behind = 0;
};

/// The largest difference first. A bar whose devices are all away has a line, too.
std::vector<TakingsLine> takings_lines(const Morning& morning, const Findings& findings) {
    std::map<std::string, Takings> left = morning.takings;
    std::vector<TakingsLine> lines;
    for (const BarState& state : findings.bars) {
        lines.push_back({state.name, left[state.name], state.behind});
        left.erase(state.name);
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
    const auto& say = view.say;
    const Takings& one = line.takings;
    Html why;
    if (one.quarantined_ml > 0) {
        why += say("yesterday.quarantined", {say.litres(one.quarantined_ml)}) + " ";
    }
    if (one.altered > 0) {
        why += say("yesterday.altered", {say.number(one.altered)}) + " ";
    }
    if (line.behind > 0) {
        why += say("yesterday.behind", {say.number(line.behind)});
    }
    const Html difference = say.litres(one.difference_ml());
    table.add(
        {name,
         say.litres(one.poured_ml()),
         say.litres(one.charged_ml),
         say.number(one.charged_cents, 2),
         say.litres(one.drawn_ml),
         one.difference_ml() == 0 ? difference : warning(difference),
         why}
    );
}

Html takings_table(
    const View& view,
    const Morning& morning,
    const std::vector<TakingsLine>& lines,
    const Slice& slice
) {
    Table table(
        view,
        {"column.bar",
         "#column.poured",
         "#column.charged",
         "#column.money",
         "#column.drawn",
         "#column.difference",
         "column.remark"}
    );
    TakingsLine all;
    for (const TakingsLine& line : lines) {
        for (const auto figure :
             {&Takings::drawn_ml,
              &Takings::charged_ml,
              &Takings::charged_cents,
              &Takings::quarantined_ml,
              &Takings::altered}) {
            all.takings.*figure += line.takings.*figure;
        }
        all.behind += line.behind;
    }
    if (lines.size() > 1) {
        add_takings(view, table, html("<b>{}</b>", {view.say("yesterday.all")}), all);
    }
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        add_takings(view, table, bar_name(view, lines[i].name), lines[i]);
    }
    return note(
               view.say("yesterday.about", {morning.yesterday.day()}) + " " +
               link_to("/yesterday.csv", "CSV")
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
        {view.say("arrival.scale", {view.say.number(most)}), top, bottom}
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
        legend += html("<li><i class='{}'></i>{}</li>", {delay, view.say("delay." + delay)});
    }
    return html(
        "<svg class='chart' role='img' aria-label='{}' width='100%' height='190'>{}</svg><ul "
        "class='legend'>{}</ul>",
        {view.say("part.arrival"), shapes, legend}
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
        return paragraph(view.say("pours.none"));
    }
    return note(view.say("arrival.about")) + arrival_chart(view, hours, most) +
           html(
               "<details><summary>{}</summary>{}</details>",
               {view.say("arrival.table"), table.whole("pours.none")}
           );
}

Html safety(const View& view, const Morning& morning) {
    const auto& say = view.say;
    const auto period = [&](When from, When until, const std::string& what) {
        return from.known() ? time_of(from) + " … " + time_of(until) + ": " + what
                            : say("safety.none");
    };
    Html last = say(morning.unread.contains("changes") ? "frame.unread" : "safety.none");
    if (!morning.changes.empty()) {
        const ChangeSummary& newest = morning.changes.front();
        last = link_to("/change?id=" + url_encoded(newest.key()), newest.id + " " + newest.title) +
               ": " + say.term("state.", newest.state) + ", " + time_of(when_of(newest.at));
    }
    return html(
        "<dl>{}{}{}{}</dl>",
        {fact(say("safety.backup"), time_ago(view, morning.backup)),
         fact(
             say("safety.hold"), period(morning.hold_since, morning.hold_until, morning.hold_reason)
         ),
         fact(
             say("safety.window"),
             period(morning.window_from, morning.window_until, morning.window_title)
         ),
         fact(say("safety.change"), last)}
    );
}

}  // namespace

Page morning_page(const View& view, const Morning& morning, const Findings& findings) {
    const auto lines = takings_lines(morning, findings);
    const Slice bars = first_rows(view, findings.bars.size(), morning_bars, "/bars");
    const Slice kegs = first_rows(view, morning.kegs.size(), morning_kegs, "/kegs");
    const Slice takings = first_rows(view, lines.size(), morning_bars, "/bars#yesterday");
    Html body = section(view, "needs", needs_list(view, findings.needs));
    body += part_of(view, morning, "bars", bars_table(view, morning, findings, bars));
    body += part_of(view, morning, "kegs", kegs_table(view, morning, kegs));
    body += part_of(view, morning, "yesterday", takings_table(view, morning, lines, takings));
    body += part_of(view, morning, "arrival", arrival(view, morning.hours));
    body += part_of(view, morning, "safety", safety(view, morning));
    return {view.say("part.morning"), body, true};
}

Page bars_page(const View& view, const Morning& morning, const Findings& findings) {
    const auto lines = takings_lines(morning, findings);
    const Html bars = bars_table(view, morning, findings, slice_of(view, findings.bars.size()));
    const Html takings = takings_table(view, morning, lines, slice_of(view, lines.size()));
    return {
        view.say("part.bars"),
        part_of(view, morning, "devices", bars) + part_of(view, morning, "yesterday", takings),
        true};
}

Page kegs_page(const View& view, const Morning& morning) {
    const Html body = morning.unread.contains("kegs")
                          ? warning(view.say("frame.unread"))
                          : kegs_table(view, morning, slice_of(view, morning.kegs.size()));
    return {view.say("part.kegs"), html("<section>{}</section>", {body}), true};
}

}  // namespace tapline::page
