#include <algorithm>
#include <array>
#include <numeric>

#include "central/web/views/view_takings.hpp"

namespace tapline::page {

namespace {

/// page.css has this many colours. With more bars, those that took least share the last one.
constexpr std::size_t chart_series = 6;
constexpr std::int64_t plot_top_px = 10;
constexpr std::int64_t plot_height_px = 200;
// The plot has units of its own and is stretched, so that the labels keep their size on a phone.
constexpr std::int64_t plot_units = 1'000;
constexpr std::int64_t column_units = 10;
constexpr std::int64_t grid_steps = 4;

using ColumnCents = std::array<std::int64_t, chart_series>;

/// Where pours are only recorded, hundredths of a litre stand in for cents.
std::int64_t plotted_cents(const View& view, const pours::TakingsRow& row) {
    return view.charges() ? row.sum.charged_cents : row.sum.charged_ml / 10;
}

/// Keeps the order of the names where it can, so that a bar has one colour in every period.
std::vector<std::string> bars_with_own_colour(
    const View& view, std::vector<pours::TakingsRow> totals
) {
    if (totals.size() > chart_series) {
        std::ranges::stable_sort(totals, std::greater(), [&view](const pours::TakingsRow& row) {
            return plotted_cents(view, row);
        });
        totals.resize(chart_series - 1);
    }
    std::vector<std::string> names(totals.size());
    std::ranges::transform(totals, names.begin(), &pours::TakingsRow::bar);
    return names;
}

/// Returns a round distance between grid lines, with which the highest column fits.
std::int64_t grid_step_cents(std::int64_t highest_cents) {
    const std::int64_t least = (highest_cents + grid_steps - 1) / grid_steps;
    std::int64_t unit = 100;
    while (unit * 10 < least) {
        unit *= 10;
    }
    return std::max(unit, (least + unit - 1) / unit * unit);
}

Html money_axis(const View& view, std::int64_t step_cents) {
    Html axis;
    for (std::int64_t line = 0; line <= grid_steps; ++line) {
        axis += html(
            "<line x2='100%' y1='{0}' y2='{0}'/><text x='-6' y='{0}' dy='4' "
            "text-anchor='end'>{1}</text>",
            {plot_top_px + plot_height_px - line * plot_height_px / grid_steps,
             view.translate.number(line * step_cents / 100)}
        );
    }
    return axis;
}

/// A phone has room only for the two ends, so page.css hides the other dates there.
Html date_axis(const pours::TakingsReport& report) {
    constexpr std::int64_t y = plot_top_px + plot_height_px + 18;
    Html axis = html(
        "<text y='{0}'>{1}</text><text x='100%' y='{0}' text-anchor='end'>{2}</text>",
        {y, report.from, report.until}
    );
    const std::size_t count = report.periods.size();
    const std::size_t stride = (count + 6) / 7;
    for (std::size_t i = stride; i + stride < count; i += stride) {
        const auto per_mille = static_cast<std::int64_t>((i * 1'000 + 500) / count);
        axis += html(
            "<text class='minor' x='{}.{}%' y='{}' text-anchor='middle'>{}</text>",
            {per_mille / 10, per_mille % 10, y, report.periods[i]}
        );
    }
    return axis;
}

Html stacked_column(const ColumnCents& column, std::int64_t x, std::int64_t top_cents) {
    Html shapes;
    std::int64_t sum_cents = 0;
    std::int64_t below = 0;
    for (std::size_t series = 0; series < chart_series; ++series) {
        if (column[series] > 0) {
            sum_cents += column[series];
            const std::int64_t top = sum_cents * plot_units / top_cents;
            shapes += html(
                "<rect class='series-{}' x='{}' y='{}' width='{}' height='{}'/>",
                {std::to_string(series), x + 1, plot_units - top, column_units - 2, top - below}
            );
            below = top;
        }
    }
    return shapes;
}

Html series_legend(const View& view, const std::vector<std::string>& named, std::size_t bars) {
    Html items;
    for (std::size_t series = 0; series < std::min(bars, chart_series); ++series) {
        const Html label = series < named.size() ? takings_bar_label(view, named[series])
                                                 : view.translate("takings.others");
        items += html("<li><i class='series-{}'></i>{}</li>", {std::to_string(series), label});
    }
    return html("<ul class='legend'>{}</ul>", {items});
}

}  // namespace

Html takings_bar_label(const View& view, const std::string& name) {
    return name.empty() ? view.translate("bars.unnamed") : Html(name);
}

Html takings_chart(const View& view, const pours::TakingsReport& report) {
    const std::vector<std::string> named = bars_with_own_colour(view, report.bar_totals);
    std::map<std::string, ColumnCents> columns;
    for (const pours::TakingsRow& row : report.rows) {
        const auto series = std::ranges::find(named, row.bar) - named.begin();
        columns[row.day].at(static_cast<std::size_t>(series)) += plotted_cents(view, row);
    }
    std::int64_t highest_cents = 0;
    for (const auto& [day, column] : columns) {
        highest_cents = std::max(highest_cents, std::reduce(column.begin(), column.end()));
    }
    const std::int64_t step_cents = grid_step_cents(highest_cents);
    Html shapes;
    std::int64_t x = 0;
    for (const std::string& day : report.periods) {
        const ColumnCents& column = columns[day];
        const std::int64_t sum = std::reduce(column.begin(), column.end());
        shapes += html(
            "<g><title>{}: {}</title>{}</g>",
            {day, view.sales(sum, sum * 10), stacked_column(column, x, step_cents * grid_steps)}
        );
        x += column_units;
    }
    const Html plot = html(
        "<svg y='{}' height='{}' viewBox='0 0 {} {}' preserveAspectRatio='none'>{}</svg>",
        {plot_top_px, plot_height_px, x, plot_units, shapes}
    );
    return html(
        "<svg class='chart stacked' role='img' aria-label='{}' height='240'>{}{}{}</svg>{}",
        {view.translate("takings.chart"),
         money_axis(view, step_cents),
         date_axis(report),
         plot,
         series_legend(view, named, report.bar_totals.size())}
    );
}

}  // namespace tapline::page
