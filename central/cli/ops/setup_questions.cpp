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

/// Returns whether the answer is the first of the two words or its beginning, or nullopt for
/// neither.
std::optional<bool> prompt_either(
    const char* question, std::string_view first, std::string_view second
) {
    constexpr int attempts = 3;
    for (int attempt = 0; attempt < attempts && std::cin; ++attempt) {
        const std::string answer = lower_case(prompt(question));
        if (!answer.empty() && (first.starts_with(answer) || second.starts_with(answer))) {
            return first.starts_with(answer);
        }
    }
    return std::nullopt;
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
    answers.one_person = prompt_either(
        "Does one person hold all roles (author, reviewer, operator, incident owner)? [yes/no]: ",
        "yes",
        "no"
    );
    if (!answers.one_person) {
        setup::add_problem(
            problems,
            "no_roles",
            "it isn't known whether one person holds all roles of a change",
            "give --one-person, or --team if somebody else reviews"
        );
    }
}

void ask_whether_to_charge(setup::Answers& answers, setup::Problems& problems) {
    if (!answers.charges) {
        answers.charges = prompt_either(
            "The database is empty. Charging needs a program of your own for guests and top-ups.\n"
            "Charge guests by their cards, or only record pours? "
            "[charge/record]: ",
            "charge",
            "record"
        );
    }
    if (!answers.charges) {
        setup::add_problem(
            problems,
            "no_mode",
            "the database is empty, and it isn't known whether guests are to be charged",
            "give --record-only, or --charge if a program of your own enters guests and top-ups"
        );
    }
}

void offer_page_and_backups(setup::Answers& answers, bool has_timer) {
    if (!is_interactive()) {
        return;
    }
    if (answers.charges.value_or(true) && answers.currency.empty()) {
        answers.currency = prompt("Currency, such as EUR (empty for none): ");
    }
    if (answers.account.empty()) {
        answers.account = prompt("Your name for the web page's first account (empty for none): ");
    }
    if (has_timer && !answers.backs_up_nightly) {
        answers.backs_up_nightly =
            prompt_either("Take a backup every night? [yes/no]: ", "yes", "no").value_or(false);
    }
    if (!answers.backs_up_nightly || !answers.copy_command.empty() || answers.accepts_no_copy) {
        return;
    }
    answers.copy_command =
        prompt("Command that copies a backup, {file}, off this server (empty for none): ");
    answers.accepts_no_copy =
        answers.copy_command.empty() &&
        prompt_either(
            "Without a copy, a dead disk loses everything. Accept that? [yes/no]: ", "yes", "no"
        )
            .value_or(false);
}

void require_copy_or_consent(const setup::Answers& answers, setup::Problems& problems) {
    if (answers.backs_up_nightly && answers.copy_command.empty() && !answers.accepts_no_copy) {
        setup::add_problem(
            problems,
            "no_copy",
            "the backups would stay on this server's disk",
            "give --copy-command COMMAND (docs/guides/backups.md), or accept the risk with "
            "--no-copy"
        );
    }
}

}  // namespace tapline::cli
