#include "central/cli/support/duration.hpp"

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::cli {

std::chrono::seconds read_duration(
    const std::string& text, std::chrono::seconds least, std::chrono::seconds most
) {
    std::size_t digits = 0;
    std::int64_t number = 0;
    while (digits < text.size() && digits < 9 && text[digits] >= '0' && text[digits] <= '9') {
        number = number * 10 + (text[digits++] - '0');
    }
    const std::string unit = text.substr(digits);
    const std::int64_t factor = unit == "s"   ? 1
                                : unit == "m" ? 60
                                : unit == "h" ? 3'600
                                : unit == "d" ? 86'400
                                              : 0;
    const std::chrono::seconds time{number * factor};
    if (digits == 0 || factor == 0 || time < least || time > most) {
        throw Error(
            ErrorKind::usage,
            "time",
            fmt::format(
                "'{}' isn't a duration from {} s to {} s",
                printable(text, 40),
                least.count(),
                most.count()
            ),
            "write 90s, 30m, 2h or 7d"
        );
    }
    return time;
}

}  // namespace tapline::cli
