#include "central/web/data/exports.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/ingest/pours/takings_csv.hpp"
#include "central/web/data/read.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"

namespace tapline::page {

namespace {

void add_value(metrics::Gauge& gauge, const std::string& key, std::int64_t value, double per = 1) {
    if (gauge.values.size() < max_labelled_bars) {
        gauge.values[key] += static_cast<double>(value) / per;
    }
}

metrics::Gauge time_gauge(const char* name, const char* help, When when) {
    return {name, help, "", {{"", static_cast<double>(when.utc_s)}}};
}

/// By code. These are the problems and severities of `status`.
metrics::Gauge problem_gauge(
    const char* name, const char* help, const Findings& findings, ProblemSeverity severity
) {
    metrics::Gauge gauge{name, help, "code", {}};
    if (const auto codes = findings.codes.find(severity); codes != findings.codes.end()) {
        for (const auto& [code, count] : codes->second) {
            add_value(gauge, code, count);
        }
    }
    return gauge;
}

/// Only a bar that records has them.
std::map<std::string, std::int64_t> poured_today_ml(const DashboardData& dashboard) {
    std::map<std::string, std::int64_t> by_tap;
    for (const Keg& keg : dashboard.keeps_kegs ? dashboard.kegs : std::vector<Keg>()) {
        by_tap[keg.tap_id] = 0;
    }
    for (const TapVolume& row : dashboard.tap_volumes) {
        const std::string tap = std::to_string(row.tap_id);
        if (by_tap.contains(tap) || std::ssize(by_tap) < max_kegs) {
            by_tap[tap] += row.is_today ? row.volume_ml : 0;
        }
    }
    return by_tap;
}

std::vector<metrics::Gauge> keg_gauges(const DashboardData& dashboard) {
    metrics::Gauge lasts{"tapline_keg_lasts_seconds", "Time until the keg is empty.", "tap", {}};
    metrics::Gauge left{
        "tapline_keg_left_litres", "What the keg on the tap holds.", "tap", {}, "beer"};
    metrics::Gauge size{"tapline_keg_size_litres", "What it held when full.", "tap", {}};
    metrics::Gauge drawn{"tapline_keg_poured_litres", "Poured from it in 24 hours.", "tap", {}};
    metrics::Gauge today{
        "tapline_tap_today_litres", "Poured today, in a bar that records.", "tap", {}};
    for (const Keg& keg : dashboard.kegs) {
        if (!left.second_values.emplace(keg.tap, keg.beer).second) {
            continue;
        }
        if (const auto seconds = keg.lasts_s()) {
            add_value(lasts, keg.tap, *seconds);
        }
        if (keg.size_ml > 0) {
            add_value(size, keg.tap, keg.size_ml, 1'000);
        }
        add_value(left, keg.tap, keg.left_ml, 1'000);
        add_value(drawn, keg.tap, keg.day_ml, 1'000);
    }
    for (const auto& [tap, ml] : poured_today_ml(dashboard)) {
        add_value(today, tap, ml, 1'000);
    }
    return {lasts, left, size, drawn, today};
}

}  // namespace

nlohmann::ordered_json keg_json(const Keg& keg) {
    return {
        {"tap", keg.tap_id},
        {"beer", keg.beer},
        {"size_ml", keg.size_ml > 0 ? std::optional(keg.size_ml) : std::nullopt},
        {"left_ml", keg.left_ml},
        {"poured_24h_ml", keg.day_ml},
        {"lasts_s", keg.lasts_s()}};
}

std::string taps_json(const DashboardData& dashboard) {
    if (dashboard.unread.contains("kegs")) {
        return {};
    }
    auto taps = nlohmann::ordered_json::object();
    for (const Keg& keg : dashboard.kegs) {
        taps[keg.tap_id] = keg_json(keg);
    }
    for (const auto& [tap, ml] : poured_today_ml(dashboard)) {
        taps[tap]["tap"] = tap;
        taps[tap]["poured_today_ml"] = ml;
    }
    return json_text(nlohmann::ordered_json{{"as_of", dashboard.now.iso_utc()}, {"taps", taps}});
}

std::string takings_csv(const DashboardData& dashboard) {
    // Without the byte order mark, Excel reads Russian names in the machine's code page.
    std::string text =
        "\uFEFFday,bar,poured_ml,charged_ml,charged_cents,drawn_ml,difference_ml\r\n";
    for (const auto& [name, one] : dashboard.takings) {
        text += fmt::format(
            "{},{},{},{},{},{},{}\r\n",
            one.day,
            pours::csv_cell(name),
            one.poured_ml(),
            one.charged_ml,
            one.charged_cents,
            one.drawn_ml,
            one.difference_ml()
        );
    }
    for (const auto& [name, today] : dashboard.today) {
        if (!today.behind.empty()) {
            const std::string cell = pours::devices_behind_cell(name, today.behind);
            text += fmt::format("{},{},0,0,0,0,0\r\n", today.previous_day, cell);
        }
    }
    return text;
}

std::vector<metrics::Gauge> gauges_of(const DashboardData& dashboard, const Findings& findings) {
    metrics::Gauge alerts{"tapline_needs", "Problems that need attention.", "kind", {}};
    for (const auto& [kind, count] : findings.counts) {
        add_value(alerts, kind, count);
    }
    metrics::Gauge troubled{
        "tapline_bar_troubled_devices", "Devices that need attention.", "bar", {}};
    for (const BarState& state : findings.bars) {
        add_value(troubled, state.name, std::ssize(state.troubled));
    }
    metrics::Gauge poured{"tapline_yesterday_poured_litres", "Poured yesterday.", "bar", {}};
    metrics::Gauge money{"tapline_yesterday_charged_money", "Charged for yesterday.", "bar", {}};
    metrics::Gauge open{
        "tapline_yesterday_difference_litres", "Poured but not charged.", "bar", {}};
    for (const auto& [name, one] : dashboard.takings) {
        add_value(poured, name, one.poured_ml(), 1'000);
        add_value(money, name, one.charged_cents, 100);
        add_value(open, name, one.difference_ml(), 1'000);
    }
    metrics::Gauge arrived{
        "tapline_recent_pours", "Settled pours of the last 24 hours.", "delay", {}};
    for (const Hour& hour : dashboard.hours) {
        for (std::size_t i = 0; i < delays.size(); ++i) {
            add_value(arrived, delays[i], hour.pours[i]);
        }
    }
    metrics::Gauge backup = time_gauge(
        "tapline_backup_timestamp_seconds", "The last verified backup; 0: none.", dashboard.backup
    );
    metrics::Gauge window = time_gauge(
        "tapline_window_timestamp_seconds",
        "The next change window; 0: none.",
        dashboard.window_from
    );
    // A zero would say that there is none.
    if (dashboard.unread.contains("safety")) {
        backup.values.clear();
        window.values.clear();
    }
    std::vector<metrics::Gauge> gauges{
        alerts,
        troubled,
        poured,
        money,
        open,
        arrived,
        backup,
        window,
        time_gauge(
            "tapline_page_read_timestamp_seconds", "When these figures were read.", dashboard.now
        ),
        problem_gauge(
            "tapline_critical_problems", "Critical problems.", findings, ProblemSeverity::critical
        ),
        problem_gauge(
            "tapline_warnings", "Problems that are warnings.", findings, ProblemSeverity::warning
        ),
        {"tapline_unchecked",
         "Checks without a fresh result.",
         "",
         {{"", static_cast<double>(findings.unchecked.size())}}}};
    std::ranges::move(keg_gauges(dashboard), std::back_inserter(gauges));
    return gauges;
}

}  // namespace tapline::page
