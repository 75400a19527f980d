#include "central/ingest/pours/takings_csv.hpp"

#include <cstdlib>

#include <fmt/format.h>

#include "central/ingest/settle/core/decision.hpp"
#include "common/natural_order.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

struct CsvLine {
    TakingsSum sum;
    std::map<std::string, TakingsSum, std::less<>> differences;  ///< by cause
};

struct NaturalLess {
    bool operator()(const std::string& left, const std::string& right) const {
        return natural_less(left, right);
    }
};

/// By period and bar. A difference gets a line even if that bar has no takings then.
auto csv_lines(const TakingsReport& report) {
    std::map<std::string, std::map<std::string, CsvLine, NaturalLess>> lines;
    for (const TakingsRow& row : report.rows) {
        lines[row.day][row.bar].sum = row.sum;
    }
    for (const auto& [day, bar, cause, sum] : report.differences) {
        lines[day][bar].differences[cause] = sum;
    }
    return lines;
}

std::string difference_cells(const CsvLine& line) {
    std::string cells;
    for (const std::string_view cause : difference_causes) {
        const auto found = line.differences.find(cause);
        const TakingsSum sum = found == line.differences.end() ? TakingsSum() : found->second;
        cells += fmt::format(",{},{}", sum.charged_ml, sum.charged_cents);
    }
    return cells;
}

std::string groups_csv(const TakingsReport& report) {
    std::string text = fmt::format(
        "\uFEFF{},bar,pours,charged_ml,charged_cents,complete,litres,amount\r\n", report.grouping
    );
    for (const auto& [name, bar, sum] : report.groups) {
        text += fmt::format(
            "{},{},{},{},{},{},{}\r\n",
            csv_cell(name),
            csv_cell(bar),
            sum.pours,
            sum.charged_ml,
            sum.charged_cents,
            report.is_complete(),
            decimal_cells(sum.charged_ml, sum.charged_cents)
        );
    }
    return text;
}

}  // namespace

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
    if (!report.grouping.empty()) {
        return groups_csv(report);
    }
    // Without the byte order mark, Excel reads Russian names in the machine's code page.
    std::string text = "\uFEFFday,bar,pours,charged_ml,charged_cents,complete,litres,amount";
    for (const std::string_view cause : difference_causes) {
        text += fmt::format(",{0}_ml,{0}_cents", cause);
    }
    text += "\r\n";
    auto lines = csv_lines(report);
    for (const std::string& day : report.periods) {
        const auto behind = report.devices_behind(day);
        for (const auto& [bar, line] : lines[day]) {
            const auto& [count, ml, cents] = line.sum;
            text += fmt::format(
                "{},{},{},{},{},{},{}{}\r\n",
                day,
                csv_cell(bar),
                count,
                ml,
                cents,
                day > report.incomplete_through && !behind.contains(bar),
                decimal_cells(ml, cents),
                difference_cells(line)
            );
        }
        const std::string zeros = difference_cells({});
        if (lines[day].empty() && day <= report.incomplete_through) {
            text += fmt::format("{},,,,,false,,{}\r\n", day, zeros);
        }
        for (const auto& [bar, devices] : behind) {
            text += fmt::format(
                "{},{},0,0,0,false,0,0{}\r\n", day, devices_behind_cell(bar, devices), zeros
            );
        }
    }
    return text;
}

}  // namespace tapline::pours
