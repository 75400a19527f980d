#include "central/cli/support/typed_word.hpp"

#include <iostream>

#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::cli {

std::string word_for(const std::string& database) {
    return database + "-PROD-OK";
}

bool can_ask_for_word() {
    return ::isatty(STDIN_FILENO) != 0 && ::isatty(STDERR_FILENO) != 0;
}

void require_word(
    const std::string& database, const std::string& confirm, const std::string& what
) {
    const std::string wanted = word_for(database);
    std::string typed = confirm;
    if (typed.empty() && can_ask_for_word()) {
        std::cerr << fmt::format("{}\nType {} to continue: ", what, wanted) << std::flush;
        std::getline(std::cin, typed);
    }
    if (typed == wanted) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "not_confirmed",
        typed.empty() ? fmt::format("{}: no confirmation word was given", what)
                      : fmt::format("{}: the confirmation word was wrong", what),
        fmt::format(
            "nothing was done; type {} at the terminal, or give --confirm {}", wanted, wanted
        )
    );
}

}  // namespace tapline::cli
