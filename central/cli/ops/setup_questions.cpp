#include "central/cli/ops/setup_questions.hpp"

#include <iostream>

#include <unistd.h>

#include "common/strings.hpp"
#include "common/system/secret_input.hpp"

namespace tapline::cli {

namespace {

bool is_interactive() {
    return ::isatty(STDIN_FILENO) != 0 && ::isatty(STDERR_FILENO) != 0;
}

std::string prompt(const char* question) {
    std::string line;
    if (is_interactive()) {
        std::cerr << question << std::flush;
        std::getline(std::cin, line);
    }
    return std::string(trimmed(line));
}

/// Returns whether the list has an entry afterwards.
bool prompt_if_empty(std::vector<std::string>& list, const char* question) {
    if (list.empty()) {
        list.push_back(prompt(question));
    }
    std::erase_if(list, [](const std::string& entry) { return trimmed(entry).empty(); });
    return !list.empty();
}

}  // namespace

std::string ask_database_url() {
    constexpr std::size_t max_terminal_line_bytes = 4096;
    constexpr const char* question =
        "Database URL (postgresql://user:password@host/name; not shown): ";
    if (!is_interactive()) {
        return {};
    }
    return std::string(trimmed(read_secret_line(question, max_terminal_line_bytes)));
}

void ask_open_questions(setup::Answers& answers, setup::Problems& problems) {
    if (!prompt_if_empty(
            answers.names, "Name or address under which the taps reach this server: "
        )) {
        setup::add_problem(
            problems,
            "no_name",
            "the certificate needs this server's name or address",
            "give --name HOST"
        );
    }
    if (!prompt_if_empty(answers.contacts, "Whom to call if a migration fails (name, number): ")) {
        setup::add_problem(
            problems,
            "no_contact",
            "nobody is named to call if a migration fails",
            "give --contact 'NAME, NUMBER'"
        );
    }
    if (answers.one_person) {
        return;
    }
    const std::string answer = lower_case(prompt(
        "Does one person hold all roles (author, reviewer, operator, incident owner)? [yes/no]: "
    ));
    if (answer == "yes" || answer == "y" || answer == "no" || answer == "n") {
        answers.one_person = answer.starts_with('y');
    } else {
        setup::add_problem(
            problems,
            "no_roles",
            "it isn't known whether one person holds all roles of a change",
            "give --one-person, or --team if somebody else reviews"
        );
    }
}

}  // namespace tapline::cli
