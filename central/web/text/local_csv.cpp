#include "central/web/text/local_csv.hpp"

#include <algorithm>

namespace tapline::page {

namespace {

/// A spreadsheet that still expects commas starts a cell after each, in spite of the quotes.
std::string guarded_after_commas(std::string_view quoted) {
    std::string cell;
    bool at_start = false;
    for (const char c : quoted) {
        cell += at_start && (c == '=' || c == '+' || c == '-' || c == '@') ? "'" : "";
        cell += c;
        at_start = c == ',' || (at_start && (c == ' ' || c == '"'));
    }
    return cell;
}

/// A decimal is quoted, because an import may split at commas too.
std::string local_cell(std::string_view cell) {
    if (cell.starts_with('"')) {
        return guarded_after_commas(cell);
    }
    std::string text(cell);
    if (std::ranges::count(text, '.') != 1 ||
        text.find_first_not_of("-.0123456789") != std::string::npos) {
        return text;
    }
    std::ranges::replace(text, '.', ',');
    return '"' + text + '"';
}

}  // namespace

std::string with_decimal_commas(std::string_view csv) {
    std::string text;
    std::size_t start = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < csv.size(); ++at) {
        const char c = csv[at];
        is_quoted = is_quoted != (c == '"');
        if (!is_quoted && (c == ',' || c == '\r' || c == '\n')) {
            text += local_cell(csv.substr(start, at - start));
            text += c == ',' ? ';' : c;
            start = at + 1;
        }
    }
    return text;
}

}  // namespace tapline::page
