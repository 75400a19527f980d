#include "central/ingest/pours/takings_csv.hpp"

#include <cstdlib>

#include <fmt/format.h>

#include "central/ingest/settle/core/decide.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

// A spreadsheet that expects semicolons or tabs starts a cell after each of them, in spite of the
// quotes, so those places are guarded like the beginning.
std::string csv_cell(const std::string& text) {
    std::string cell = "\"";
    bool at_start = true;
    for (const char c : text) {
        if (at_start && (c == '=' || c == '+' || c == '-' || c == '@')) {
            cell += '\'';
        }
        cell.append(c == '"' ? 2 : 1, c);
        at_start =
            c == ';' || c == '\t' || c == '\n' || c == '\r' || (at_start && (c == ' ' || c == '"'));
    }
    return cell + '"';
}

std::string decimal_cells(std::int64_t ml, std::int64_t cents) {
    return fmt::format(
        "{}{}.{:03},{}",
        ml < 0 ? "-" : "",
        std::abs(ml) / 1'000,
        std::abs(ml) % 1'000,
        settle::money_text(cents)
    );
}

std::string devices_behind_cell(const std::string& bar, const std::set<std::string>& devices) {
    constexpr std::size_t max_named_devices = 20;
    const std::string names = first_few({devices.begin(), devices.end()}, max_named_devices);
    return csv_cell(
        fmt::format("{}{}(pours may still be on {})", bar, bar.empty() ? "" : " ", names)
    );
}

std::string takings_csv(const TakingsReport& report) {
    // Without the byte order mark, Excel reads Russian names in the machine's code page.
    std::string text = "\uFEFFday,bar,pours,charged_ml,charged_cents,complete,litres,amount\r\n";
    auto row = report.rows.begin();
    for (const std::string& day : report.periods) {
        const auto first = row;
        for (; row != report.rows.end() && row->day == day; ++row) {
            const auto& [count, ml, cents] = row->sum;
            text += fmt::format(
                "{},{},{},{},{},{},{}\r\n",
                day,
                csv_cell(row->bar),
                count,
                ml,
                cents,
                row->is_complete,
                decimal_cells(ml, cents)
            );
        }
        if (row == first && day <= report.incomplete_through) {
            text += day + ",,,,,false,,\r\n";
        }
        for (const auto& [bar, devices] : report.devices_behind(day)) {
            text +=
                fmt::format("{},{},0,0,0,false,0,0\r\n", day, devices_behind_cell(bar, devices));
        }
    }
    return text;
}

}  // namespace tapline::pours
