// Lays out the tables that commands print.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

namespace tapline {

/// header() and row() have fixed widths, so that rows can be printed as they arrive. A longer cell
/// is never truncated; it shifts the rest of its row. add() and text() fit a list to a terminal.
class TextTable {
  public:
    enum Align { left, right };

    static constexpr int only_in_pipes = -1;  ///< a drop_order

    struct Column {
        std::string_view title{};
        std::size_t width = 0;
        Align align = left;
        std::size_t gap = 1;  ///< The number of spaces between this column and the next.
        int drop_order = 0;   ///< If a terminal is too narrow, 1 is left out first, and 0 never.
    };

    TextTable(std::initializer_list<Column> columns, std::size_t indent = 0)
        : columns_(columns), indent_(indent) {}

    explicit TextTable(std::vector<Column> columns) : columns_(std::move(columns)), indent_(0) {}

    /// Returns the line of titles, with its line break.
    [[nodiscard]] std::string header() const;

    /// Returns one line, with its line break. Takes a text or a number for each column.
    template <typename... Cells>
    [[nodiscard]] std::string row(const Cells&... cells) const {
        return format_line({fmt::format("{}", cells)...});
    }

    template <typename... Cells>
    void add(const Cells&... cells) {
        rows_.push_back({fmt::format("{}", cells)...});
    }

    /// Returns the header and the added rows. With `terminal_width`, columns are as narrow as their
    /// cells, and are dropped until the rest fits. The last one may be shortened, so it must be
    /// prose.
    [[nodiscard]] std::string text(std::optional<std::size_t> terminal_width) const;

  private:
    /// A dropped column has the width 0.
    [[nodiscard]] std::vector<std::size_t> fitted_widths(std::size_t terminal_width) const;
    [[nodiscard]] std::string format_line(const std::vector<std::string>& cells) const;

    std::vector<Column> columns_;
    std::size_t indent_;
    std::vector<std::vector<std::string>> rows_;
};

}  // namespace tapline
