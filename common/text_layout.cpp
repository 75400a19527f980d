#include "common/text_layout.hpp"

#include <algorithm>
#include <array>

#include "common/strings.hpp"

namespace tapline {

namespace {

constexpr std::array<std::string_view, 10> command_starts{
    "psql ",
    "apt ",
    "chmod ",
    "sudo ",
    "tapline-central ",
    "tapline-agent ",
    "git ",
    "systemctl ",
    "DATABASE_URL=",
    "# "};

/// A line of a settings file is copied too.
bool is_command(std::string_view text) {
    return text.substr(std::min(text.find(' '), text.size())).starts_with(" = ") ||
           std::ranges::any_of(command_starts, [text](std::string_view start) {
               return text.starts_with(start);
           });
}

/// Returns the first word, or the whole command that begins with it.
std::string_view first_unit(std::string_view text, bool follows_colon) {
    if (follows_colon && is_command(text)) {
        return text;
    }
    const std::string_view word = text.substr(0, text.find(' '));
    if (word.starts_with("--") && !text.substr(word.size()).starts_with(" `")) {
        return text.substr(0, text.find(' ', word.size() + 1));  // An option keeps its value.
    }
    const std::size_t closing = text.find('`', word.size());
    const bool opens = std::ranges::count(word, '`') == 1 && closing != std::string_view::npos;
    return opens ? text.substr(0, text.find(' ', closing)) : word;
}

/// The columns of a row are set apart by two spaces or more.
std::size_t start_of_last_column(std::string_view line, std::size_t columns) {
    const std::size_t gap = line.substr(0, columns / 2).rfind("  ");
    return line.find_first_not_of(' ', gap == std::string_view::npos ? 0 : gap);
}

/// Returns 0 unless the text begins with a UTC stamp that ends its word.
std::size_t stamp_length(std::string_view text) {
    constexpr std::string_view pattern = "0000-00-00T00:00:00";
    const auto fits = [](char wanted, char c) {
        return wanted == '0' ? c >= '0' && c <= '9' : c == wanted;
    };
    if (!std::ranges::equal(pattern, text.substr(0, pattern.size()), fits)) {
        return 0;
    }
    const std::size_t end = text.find_first_not_of(".0123456789", pattern.size());
    return end != std::string_view::npos && text[end] == 'Z' ? end + 1 : 0;
}

}  // namespace

std::string replace_stamps(
    std::string_view text, const std::function<std::string(std::string_view)>& replace
) {
    std::string result;
    bool is_quoted = false;
    while (!text.empty()) {
        const bool starts_word =
            !is_quoted && (result.empty() ||
                           std::string_view(" \n(").find(result.back()) != std::string_view::npos);
        const std::size_t stamp = starts_word ? stamp_length(text) : 0;
        std::size_t taken = std::max<std::size_t>(stamp, 1);
        if (starts_word && stamp == 0 && text.front() != '\n' &&
            is_command(text.substr(0, text.find('\n')))) {
            taken = std::min(text.find('\n'), text.size());
        }
        is_quoted = text.front() != '\n' && is_quoted != (text.front() == '`');
        result += stamp > 0 ? replace(text.substr(0, stamp)) : std::string(text.substr(0, taken));
        text.remove_prefix(std::min(std::max<std::size_t>(taken, 1), text.size()));
    }
    return result;
}

std::size_t display_width(std::string_view text) {
    std::size_t width = 0;
    bool is_escape = false;
    for (const char byte : text) {
        is_escape = is_escape || byte == '\033';
        width += is_escape || continues_character(byte) ? 0U : 1U;
        is_escape = is_escape && byte != 'm';
    }
    return width;
}

std::string shortened(std::string_view text, std::size_t columns) {
    if (display_width(text) <= columns) {
        return std::string(text);
    }
    std::size_t end = text.size();
    while (end > 0 && (display_width(text.substr(0, end)) >= columns ||
                       (end < text.size() && continues_character(text[end])))) {
        --end;
    }
    return std::string(text.substr(0, end)) + "…";
}

std::string wrap_words(std::string_view text, const std::string& lead, std::size_t columns) {
    const std::size_t indent = display_width(lead);
    std::string lines = lead;
    std::size_t width = indent;
    for (text = trimmed(text); !text.empty();) {
        const std::string_view unit = first_unit(text, width > indent && lines.ends_with(':'));
        if (width > indent && width + display_width(unit) >= columns) {
            lines += '\n' + std::string(indent, ' ');
            width = indent;
        } else if (width > indent) {
            lines += ' ';
            ++width;
        }
        lines += unit;
        width += display_width(unit);
        text = trimmed(text.substr(unit.size()));
    }
    return lines + '\n';
}

std::string fit_lines(std::string_view text, std::size_t columns) {
    std::string fitted;
    for (const std::string& line : split_at(text, '\n')) {
        const std::size_t start = start_of_last_column(line, columns);
        const bool stays = display_width(line) <= columns || start == std::string::npos ||
                           is_command(trimmed(line)) || is_command(line.substr(start));
        fitted +=
            stays ? line + '\n' : wrap_words(line.substr(start), line.substr(0, start), columns);
    }
    fitted.pop_back();
    return fitted;
}

}  // namespace tapline
