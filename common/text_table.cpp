#include "common/text_table.hpp"

#include "common/error.hpp"

namespace tapline {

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
