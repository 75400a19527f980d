#include "common/system/terminal.hpp"

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <iostream>
#include <thread>

#include <sys/ioctl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/counted.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/text_layout.hpp"

namespace tapline {

namespace {

/// Returns nullopt for an unknown zone.
std::optional<std::string> local_minute(std::time_t utc_s) {
    const LocalStyle& style = local_style();
    const std::chrono::sys_seconds time{std::chrono::seconds(utc_s)};
    std::tm parts{};
    if (style.zone.empty()) {
        ::tzset();  // chrono's current_zone() would ignore TZ
        ::localtime_r(&utc_s, &parts);
    } else if (const auto offset = style.offset(style.zone, time)) {
        const std::time_t local_s = utc_s + static_cast<std::time_t>(offset->count());
        ::gmtime_r(&local_s, &parts);
    } else {
        return std::nullopt;
    }
    std::string text(sizeof "2026-11-20 18:03", '\0');
    text.resize(std::strftime(text.data(), text.size(), "%F %R", &parts));
    return text;
}

}  // namespace

std::string coloured(Colour colour, std::string_view text) {
    static const bool has_colours = ::isatty(STDOUT_FILENO) == 1 &&
                                    process_environment()("NO_COLOR").value_or("").empty() &&
                                    process_environment()("TERM") != "dumb";
    return has_colours ? fmt::format("\033[1;{}m{}\033[0m", static_cast<int>(colour), text)
                       : std::string(text);
}

std::string verdict_line(std::int64_t critical, std::int64_t warnings, std::int64_t unchecked) {
    const std::string lesser = counted(warnings, "warning");
    const std::string rest =
        unchecked > 0 ? " " + counted(unchecked, "check has", "checks have") + " no result.\n"
                      : "\n";
    if (critical > 0) {
        const std::string problems = counted(critical, "critical problem");
        return coloured(Colour::red, problems + (warnings > 0 ? " and " + lesser : "") + ".") +
               rest;
    }
    if (warnings > 0) {
        return coloured(Colour::yellow, lesser + ", nothing critical.") + rest;
    }
    return (unchecked > 0 ? "No problem was found." : coloured(Colour::green, "All is well.")) +
           rest;
}

std::optional<std::size_t> terminal_columns(int descriptor) {
    winsize size{};
    const bool is_known = ::ioctl(descriptor, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
    return is_known ? std::optional<std::size_t>(size.ws_col) : std::nullopt;
}

std::string fit_to_terminal(const std::string& text, int descriptor) {
    const auto columns = terminal_columns(descriptor);
    return columns ? fit_lines(with_local_times(text, true), *columns) : text;
}

LocalStyle& local_style() {
    static LocalStyle style;
    return style;
}

std::string with_local_times(std::string_view text, bool adds_age) {
    return replace_stamps(text, [adds_age](std::string_view stamp) {
        const auto time_us = parse_timestamp_us(stamp);
        const std::time_t utc_s = static_cast<std::time_t>(time_us.value_or(0) / 1'000'000);
        const auto local = time_us ? local_minute(utc_s) : std::nullopt;
        const std::int64_t now_s = system_clock().now_utc().time_since_epoch().count() / 1'000;
        return !local     ? std::string(stamp)
               : adds_age ? fmt::format(
                                "{}{} ({})",
                                *local,
                                local_style().zone == "UTC" ? " UTC" : "",
                                age_text(now_s - utc_s)
                            )
                          : *local;
    });
}

std::string wrapped(std::string_view text, const std::string& lead) {
    const auto columns = terminal_columns();
    return columns
               ? wrap_words(with_local_times(text, true), lead, std::min(screen_columns, *columns))
               : wrap_words(text, lead, screen_columns);
}

std::string span_text(std::int64_t seconds) {
    if (seconds < 60) {
        return fmt::format("{} s", seconds);
    }
    if (seconds < 7'200) {
        return fmt::format("{} min", seconds / 60);
    }
    const std::int64_t days = seconds / 86'400;
    if (days < 2) {
        return fmt::format("{} h", seconds / 3'600);
    }
    return days < 730 ? counted(days, "day") : counted(days / 365, "year");
}

std::string age_text(std::int64_t seconds) {
    return seconds < 0 ? "in " + span_text(-seconds) : span_text(seconds) + " ago";
}

bool runs_at_terminal() {
    return ::isatty(STDIN_FILENO) != 0 && ::isatty(STDOUT_FILENO) != 0;
}

std::optional<bool> ask_yes_or_no(std::string_view prompt) {
    std::cout << prompt << ' ' << std::flush;
    std::string answer;
    std::getline(std::cin, answer);
    answer = lower_case(trimmed(answer));
    if (answer == "y" || answer == "yes" || answer == "n" || answer == "no") {
        return answer.front() == 'y';
    }
    return std::nullopt;
}

void watch_output(std::chrono::seconds interval, bool is_json, const std::function<void()>& show) {
    for (;;) {
        if (!is_json) {
            const char* clear = ::isatty(STDOUT_FILENO) == 1 ? "\033[H\033[2J" : "";
            fmt::print("{}Refreshed every {} s; stop with Ctrl-C\n", clear, interval.count());
        }
        show();
        if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
            return;
        }
        std::this_thread::sleep_for(interval);
    }
}

}  // namespace tapline
