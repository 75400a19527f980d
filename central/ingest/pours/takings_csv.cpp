#include "central/ingest/pours/takings_csv.hpp"

#include <fmt/format.h>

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

std::string takings_csv(const TakingsReport& report) {
    // Without the byte order mark, Excel reads Russian names in the machine's code page.
    std::string text = "\uFEFFday,bar,pours,charged_ml,charged_cents,complete\r\n";
    auto row = report.rows.begin();
    for (const std::string& day : report.periods) {
        const bool is_complete = day > report.incomplete_through.value_or("");
        const auto first = row;
        for (; row != report.rows.end() && row->day == day; ++row) {
            const auto& [count, ml, cents] = row->sum;
            text += fmt::format(
                "{},{},{},{},{},{}\r\n", day, csv_cell(row->bar), count, ml, cents, is_complete
            );
        }
        if (row == first && !is_complete) {
            text += day + ",,,,,false\r\n";
        }
    }
    return text;
}

}  // namespace tapline::pours
