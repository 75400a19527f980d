#include "common/system/terminal.hpp"

#include <cstdio>
#include <cstdlib>
#include <thread>

#include <unistd.h>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline {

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

std::string wrapped(std::string_view text, const std::string& lead) {
    std::string lines;
    std::string line = lead;
    for (text = trimmed(text); !text.empty();) {
        std::string_view word = text.substr(0, text.find(' '));
        if (std::ranges::count(word, '`') == 1) {
            const auto command = text.substr(0, text.find(' ', text.find('`', word.size())));
            word = lead.size() + command.size() <= screen_columns ? command : word;
        }
        if (line.size() > lead.size() && line.size() + word.size() >= screen_columns) {
            lines += line + '\n';
            line.assign(lead.size(), ' ');
        }
        line += line.size() > lead.size() ? " " : "";
        line += word;
        text = trimmed(text.substr(word.size()));
    }
    return lines + line + '\n';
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
