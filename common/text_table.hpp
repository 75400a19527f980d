// Lays out the tables that commands print.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

namespace tapline {

/// Widths are fixed, so that rows can be printed as they arrive. A longer cell is never truncated;
/// it shifts the rest of its row.
class TextTable {
  public:
    enum Align { left, right };

    struct Column {
        std::string_view title{};
        std::size_t width = 0;
        Align align = left;
        std::size_t gap = 1;  ///< The number of spaces between this column and the next.
    };

    TextTable(std::initializer_list<Column> columns, std::size_t indent = 0)
        : columns_(columns), indent_(indent) {}

    /// Returns the line of titles, with its line break.
    [[nodiscard]] std::string header() const;

    /// Returns one line, with its line break. Takes a text or a number for each column.
    template <typename... Cells>
    [[nodiscard]] std::string row(const Cells&... cells) const {
        return format_line({fmt::format("{}", cells)...});
    }

  private:
    [[nodiscard]] std::string format_line(const std::vector<std::string>& cells) const;

    std::vector<Column> columns_;
    std::size_t indent_;
};

}  // namespace tapline
