#include "common/text_table.hpp"

#include <algorithm>
#include <utility>

#include "common/error.hpp"
#include "common/system/terminal.hpp"
#include "common/text_layout.hpp"

namespace tapline {

namespace {

constexpr std::size_t fitted_gap = 2;
/// Other columns are dropped before the last one is cut to less than this.
constexpr std::size_t min_last_width = 32;

}  // namespace

std::vector<std::size_t> TextTable::fitted_widths(std::size_t terminal_width) const {
    std::vector<std::size_t> widths;
    for (std::size_t i = 0; i < columns_.size(); ++i) {
        widths.push_back(std::max<std::size_t>(1, columns_[i].title.size()));
        for (const auto& cells : rows_) {
            widths[i] = std::max(widths[i], display_width(cells.at(i)));
        }
        widths[i] = columns_[i].drop_order == only_in_pipes ? 0 : widths[i];
    }
    widths.back() = std::min(widths.back(), min_last_width);
    const auto total = [&] {
        std::size_t sum = indent_;
        for (const std::size_t width : widths) {
            sum += width == 0 ? 0 : width + fitted_gap;
        }
        return sum - fitted_gap;
    };
    for (int order = 1; order <= std::ssize(columns_) && total() > terminal_width; ++order) {
        for (std::size_t i = 0; i < columns_.size(); ++i) {
            widths[i] = columns_[i].drop_order == order ? 0 : widths[i];
        }
    }
    if (widths.back() > 0) {
        const std::size_t others = total() - widths.back();
        widths.back() = std::max(
            columns_.back().title.size() + 1, terminal_width - std::min(terminal_width, others)
        );
    }
    return widths;
}

std::string TextTable::text(std::optional<std::size_t> terminal_width) const {
    if (!terminal_width) {
        std::string lines = header();
        for (const auto& cells : rows_) {
            lines += format_line(cells);
        }
        return lines;
    }
    // UTC is also the zone of a bar that hasn't named one, so its readers are told.
    std::vector<std::string> titles;
    titles.reserve(columns_.size());
    for (const Column& column : columns_) {
        titles.push_back(std::string(column.title) + " (UTC)");
    }
    TextTable local = *this;
    for (auto& cells : local.rows_) {
        for (std::size_t i = 0; i < cells.size(); ++i) {
            const std::string raw = std::exchange(cells[i], with_local_times(cells[i], false));
            if (raw != cells[i] && local_style().zone == "UTC") {
                local.columns_.at(i).title = titles.at(i);
            }
        }
    }
    const auto widths = local.fitted_widths(*terminal_width);
    const auto fitted_line = [&](const auto& cell_at) {
        std::string line(indent_, ' ');
        for (std::size_t i = 0; i < widths.size(); ++i) {
            if (widths[i] > 0) {
                const std::string cell = shortened(cell_at(i), widths[i]);
                const std::string padding(widths[i] - display_width(cell), ' ');
                line += columns_[i].align == left ? cell + padding : padding + cell;
                line.append(fitted_gap, ' ');
            }
        }
        return line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
    };
    std::string lines = fitted_line([&local](std::size_t i) { return local.columns_[i].title; });
    for (const auto& cells : local.rows_) {
        lines += fitted_line([&cells](std::size_t i) { return cells[i]; });
    }
    return lines;
}

std::string TextTable::header() const {
    std::vector<std::string> titles;
    titles.reserve(columns_.size());
    for (const Column& column : columns_) {
        titles.emplace_back(column.title);
    }
    return format_line(titles);
}

std::string TextTable::format_line(const std::vector<std::string>& cells) const {
    TAPLINE_CHECK(cells.size() == columns_.size());
    std::string line;
    for (std::size_t i = 0; i < cells.size(); ++i) {
        line.append(i == 0 ? indent_ : columns_[i - 1].gap, ' ');
        line += columns_[i].align == left ? fmt::format("{:<{}}", cells[i], columns_[i].width)
                                          : fmt::format("{:>{}}", cells[i], columns_[i].width);
    }
    return line + '\n';
}

}  // namespace tapline
