#include "central/cli/support/confirm.hpp"

#include <iostream>
#include <string>

#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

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

void require_yes(std::string_view question, std::string_view action) {
    if (ask_yes_or_no(fmt::format("{} [y/N]", question)) != true) {
        throw Error(
            ErrorKind::refused,
            "not_confirmed",
            fmt::format("{} was not confirmed", action),
            "nothing was done"
        );
    }
}

}  // namespace tapline::cli
