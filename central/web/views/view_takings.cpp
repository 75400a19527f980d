#include "central/web/views/view_takings.hpp"

#include <algorithm>
#include <chrono>
#include <span>

#include <fmt/format.h>

#include "central/web/views/labels.hpp"

namespace tapline::page {

namespace {

constexpr const char* without_bar = " ";

struct TakingsPeriod {
    std::string from;
    std::string until;
    std::string by;

    bool operator==(const TakingsPeriod&) const = default;
};

std::string takings_query(const TakingsPeriod& period, const std::string& bar_field) {
    return fmt::format(
        "?from={}&until={}&by={}{}{}",
        period.from,
        period.until,
        period.by,
        bar_field.empty() ? "" : "&bar=",
        url_encoded(bar_field)
    );
}

Html period_shortcuts(const View& view, const TakingsPeriod& shown) {
    namespace chrono = std::chrono;
    const chrono::sys_days today{chrono::days((view.now.utc_s + view.now.offset_s) / day_s)};
    const auto month_start = [&today](int months_ago) {
        const chrono::year_month_day now(today);
        return chrono::sys_days((now.year() / now.month() - chrono::months(months_ago)) / 1);
    };
    const auto date = [](chrono::sys_days day) {
        return When{day.time_since_epoch().count() * day_s}.day();
    };
    const std::pair<const char*, TakingsPeriod> shortcuts[] = {
        {"takings.7_days", {date(today - chrono::days(6)), date(today), "day"}},
        {"takings.30_days", {date(today - chrono::days(29)), date(today), "day"}},
        {"takings.this_month", {date(month_start(0)), date(today), "day"}},
        {"takings.last_month",
         {date(month_start(1)), date(month_start(0) - chrono::days(1)), "day"}},
        {"takings.12_months", {date(month_start(11)), date(today), "month"}}};
    Html links;
    for (const auto& [key, period] : shortcuts) {
        links += html(
            "<a href='/takings{}' aria-current='{}'>{}</a>",
            {takings_query(period, view.query.text("bar")),
             period == shown ? "true" : "false",
             view.translate(key)}
        );
    }
    return html("<p class='chips'>{}</p>", {links});
}

Html period_form(
    const View& view, const TakingsPeriod& shown, const std::vector<std::string>& bars
) {
    const auto& translate = view.translate;
    const std::string chosen = view.query.text("bar");
    Html bar_options = menu_option("", chosen, translate("yesterday.all"));
    for (const std::string& name : bars) {
        bar_options += menu_option(name, chosen, name);
    }
    bar_options += menu_option(without_bar, chosen, translate("bars.unnamed"));
    Html intervals;
    for (const std::string by : {"day", "week", "month", "beer", "tap"}) {
        intervals += menu_option(by, shown.by, translate("takings." + by));
    }
    constexpr Literal date = "<label>{}<input type='date' name='{}' value='{}'></label>";
    constexpr Literal menu = "<label>{}<select name='{}'>{}</select></label>";
    const Html fields = html(date, {translate("takings.from"), "from", shown.from}) +
                        html(date, {translate("takings.until"), "until", shown.until}) +
                        html(menu, {translate("column.bar"), "bar", bar_options}) +
                        html(menu, {translate("takings.by"), "by", intervals});
    return html(
        "<section class='screen'>{}<form action='/takings'><div class='fields period'>{}"
        "<button>{}</button></div></form></section>",
        {period_shortcuts(view, shown), fields, translate("takings.show")}
    );
}

Html takings_warnings(const View& view, const pours::TakingsReport& report) {
    const auto& translate = view.translate;
    Html warnings;
    if (report.incomplete_through) {
        warnings +=
            paragraph(warning(translate("takings.incomplete", {*report.incomplete_through})));
    }
    constexpr std::size_t max_named_devices = 10;
    const std::size_t named = std::min(report.unsent.size(), max_named_devices);
    for (const pours::UnsentPours& unsent : std::span(report.unsent).first(named)) {
        warnings += paragraph(warning(translate(
            unsent.first_day == unsent.last_day ? "takings.unsent_day" : "takings.unsent",
            {device_link(unsent.device), unsent.first_day, unsent.last_day}
        )));
    }
    if (report.unsent.size() > named) {
        const auto more = static_cast<std::int64_t>(report.unsent.size() - named);
        warnings += paragraph(translate("takings.more_unsent", {translate.number(more)}));
    }
    if (report.quarantined_pours > 0) {
        const Html count = translate.number(report.quarantined_pours);
        warnings += paragraph(link_to("/quarantine", translate("takings.quarantined", {count})));
    }
    return warnings;
}

Table sums_table(const View& view, std::string_view first_heading) {
    return {view, {first_heading, "#column.pours", "#takings.volume", "$#part.takings"}};
}

void add_sum_row(const View& view, Table& table, const Html& label, const pours::TakingsSum& sum) {
    const auto& translate = view.translate;
    table.add(
        {label,
         translate.number(sum.pours),
         translate.volume(sum.charged_ml),
         view.money(sum.charged_cents)}
    );
}

Html sums_section(const View& view, const std::string& name, const Table& table) {
    return section(
        view, name, html("<div class='plain sums'>{}</div>", {table.whole("takings.none")})
    );
}

Html sums_by_bar(const View& view, const pours::TakingsReport& report, const TakingsPeriod& shown) {
    Table table = sums_table(view, "column.bar");
    for (const pours::TakingsRow& row : report.bar_totals) {
        const std::string query = takings_query(shown, row.bar.empty() ? without_bar : row.bar);
        add_sum_row(
            view, table, link_to("/takings" + query, takings_bar_label(view, row.bar)), row.sum
        );
    }
    if (report.bar_totals.size() > 1) {
        add_sum_row(view, table, view.translate("yesterday.all"), report.total);
    }
    return sums_section(view, "by_bar", table);
}

/// The newest period comes first, and those without pours are left out.
Html sums_by_period(const View& view, const pours::TakingsReport& report, const std::string& by) {
    std::map<std::string, pours::TakingsSum, std::greater<>> sums;
    for (const pours::TakingsRow& row : report.rows) {
        sums[row.day] += row.sum;
    }
    const std::optional<std::string> only = selected_bar(view.query);
    const std::string search = only ? "/pours?bar=" + url_encoded(*only) + "&day=" : "/pours?day=";
    // The search can't select the devices that are in no bar.
    const bool linked = by == "day" && !(only && only->empty());
    Table table = sums_table(view, by == "day" ? "takings.day" : "takings.from");
    for (const auto& [day, sum] : sums) {
        const Html date = html("<time>{}</time>", {day});
        Html label = linked ? link_to(search + day, date) : date;
        if (day <= report.incomplete_through || !report.devices_behind(day).empty()) {
            label += " " + warning(view.translate("takings.partial"));
        }
        add_sum_row(view, table, label, sum);
    }
    return sums_section(view, "by_" + by, table);
}

Html sums_by_group(const View& view, const pours::TakingsReport& report) {
    Table table = sums_table(view, "takings." + report.grouping);
    for (const auto& [name, bar, sum] : report.groups) {
        const Html label = name.empty() ? view.translate("time.unknown") : Html(name);
        add_sum_row(
            view,
            table,
            report.bar_totals.size() > 1 ? takings_bar_label(view, bar) + " · " + label : label,
            sum
        );
    }
    return sums_section(view, "by_" + report.grouping, table);
}

Html differences_section(const View& view, const pours::TakingsReport& report) {
    if (report.differences.empty()) {
        return {};
    }
    Table table = sums_table(view, "difference.cause");
    for (const auto& [day, bar, cause, sum] : report.differences) {
        const Html why = view.translate("difference." + cause);
        add_sum_row(
            view,
            table,
            html("<time>{}</time> {}: {}", {day, takings_bar_label(view, bar), why}),
            sum
        );
    }
    add_sum_row(view, table, view.translate("difference.total"), report.total_in_bar_table());
    return sums_section(view, "differences", table);
}

}  // namespace

std::optional<std::string> selected_bar(const Fields& query) {
    const std::string name = query.text("bar");
    if (name.empty()) {
        return std::nullopt;
    }
    return name == without_bar ? "" : name;
}

std::string selected_interval(const Fields& query) {
    return query.text("by").empty() ? "day" : query.text("by");
}

Page takings_page(const View& view, const pours::TakingsReport& report) {
    const auto& translate = view.translate;
    const TakingsPeriod shown{report.from, report.until, selected_interval(view.query)};
    const Html download =
        csv_link(
            view, "/takings.csv" + takings_query(shown, view.query.text("bar")), "takings.csv"
        ) +
        " · " +
        link_to(
            fmt::format(
                "/pours?from={}&until={}&bar={}",
                report.from,
                report.until,
                url_encoded(view.query.text("bar"))
            ),
            translate("takings.pours")
        );
    Html body = period_form(view, shown, report.known_bars);
    body += html(
        "<section id='total'><h2>{}</h2><p class='total'>{}</p>{}{}{}</section>",
        {report.from == report.until ? Html(report.from)
                                     : translate("takings.period", {report.from, report.until}),
         view.sales(report.total.charged_cents, report.total.charged_ml),
         takings_warnings(view, report),
         report.rows.empty()       ? paragraph(view.translate("takings.none"))
         : report.grouping.empty() ? takings_chart(view, report)
                                   : Html(),
         note(view.translate("takings.about") + " " + download)}
    );
    if (!report.rows.empty()) {
        body += html(
            "<div class='sums-pair'>{}{}</div>",
            {sums_by_bar(view, report, shown),
             report.grouping.empty() ? sums_by_period(view, report, shown.by)
                                     : sums_by_group(view, report)}
        );
    }
    body += differences_section(view, report);
    Html title = view.translate("part.takings");
    if (const auto only = selected_bar(view.query)) {
        title += ": " + takings_bar_label(view, *only);
    }
    return {title, body};
}

Page takings_error_page(
    const View& view, const std::vector<std::string>& bars, const Html& problem
) {
    const Fields& query = view.query;
    const TakingsPeriod typed{query.text("from"), query.text("until"), selected_interval(query)};
    return {
        view.translate("part.takings"),
        html("<section>{}</section>", {problem}) + period_form(view, typed, bars)};
}

}  // namespace tapline::page
