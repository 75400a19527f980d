#include "common/revision/syntax.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/pour.hpp"
#include "common/revision/file.hpp"
#include "common/strings.hpp"

namespace tapline::revision {
namespace {

constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

constexpr char lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

/// Needs no look: ASCII without NUL and CR, which is nearly all of nearly every file.
constexpr bool is_plain(char c) {
    // A char has a sign on PCs and none on ARM.
    const auto byte = static_cast<unsigned char>(c);
    return byte != 0 && byte < 0x80 && c != '\r';
}

/// Bytes of the well-formed sequence at the start of text (Unicode, table 3-7); 0: ill-formed.
std::size_t utf8_length(std::string_view text) {
    // The leading ones of the first byte count the bytes; ASCII has none.
    const int ones = std::countl_one(static_cast<unsigned char>(text.front()));
    const auto length = static_cast<std::size_t>(std::max(ones, 1));
    return is_valid_utf8(text.substr(0, length)) ? length : 0;
}

}  // namespace

void syntax_error(
    const Source& source, int line, std::string_view expected, std::string_view found
) {
    throw Error(
        ErrorKind::usage,
        "revision_syntax",
        fmt::format("{}:{}: expected {}; {}", source.name, line, expected, found),
        "fix that line; docs/reference/revision-file.md shows the format with an example"
    );
}

bool equal_ignoring_case(std::string_view a, std::string_view b) noexcept {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) {
        return lower(x) == lower(y);
    });
}

bool is_plain_name(std::string_view text) noexcept {
    const auto letter = [](char c) { return (lower(c) >= 'a' && lower(c) <= 'z') || c == '_'; };
    const auto part = [&](char c) { return letter(c) || (c >= '0' && c <= '9'); };
    return !text.empty() && letter(text.front()) && std::all_of(text.begin(), text.end(), part);
}

std::string normalise(const Source& source, std::string_view bytes) {
    if (bytes.size() > max_file_bytes) {
        syntax_error(
            source,
            1,
            fmt::format("at most {} bytes", max_file_bytes),
            fmt::format("the file has {}", bytes.size())
        );
    }
    take_prefix(bytes, byte_order_mark);
    std::string text;
    text.reserve(bytes.size());
    int line = 1;
    while (!bytes.empty()) {
        const auto plain = std::find_if_not(bytes.begin(), bytes.end(), is_plain) - bytes.begin();
        const std::string_view run = bytes.substr(0, static_cast<std::size_t>(plain));
        line += static_cast<int>(std::count(run.begin(), run.end(), '\n'));
        text.append(run);
        bytes.remove_prefix(run.size());
        if (bytes.empty()) {
            break;
        }
        if (bytes.starts_with("\r\n")) {
            bytes.remove_prefix(1);
        }
        const std::size_t length = utf8_length(bytes);
        if (length == 0) {
            syntax_error(source, line, "UTF-8", "the line has bytes that aren't valid UTF-8");
        }
        if (bytes.front() == '\0' || bytes.front() == '\r') {
            // PostgreSQL ends a `--` comment at a lone CR, SQLite doesn't.
            const bool nul = bytes.front() == '\0';
            syntax_error(
                source, line, "text", nul ? "found a NUL byte" : "found a CR without its LF"
            );
        }
        line += bytes.front() == '\n' ? 1 : 0;
        text.append(bytes.substr(0, length));
        bytes.remove_prefix(length);
    }
    return text;
}

}  // namespace tapline::revision
