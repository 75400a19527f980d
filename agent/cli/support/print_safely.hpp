// Prints text for people. Any name or value in it may come from a journal.
#pragma once

#include <cstdio>
#include <utility>

#include <fmt/format.h>

#include "common/system/output.hpp"

namespace tapline::cli {

/// As fmt::print, with control characters escaped.
template <typename... Values>
void print_safely(std::FILE* stream, fmt::format_string<Values...> format, Values&&... values) {
    fmt::print(stream, "{}", terminal_text(fmt::format(format, std::forward<Values>(values)...)));
}

template <typename... Values>
void print_safely(fmt::format_string<Values...> format, Values&&... values) {
    print_safely(stdout, format, std::forward<Values>(values)...);
}

}  // namespace tapline::cli
