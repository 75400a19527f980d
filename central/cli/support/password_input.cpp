#include "central/cli/support/password_input.hpp"

#include <iostream>

#include <unistd.h>

#include "central/web/data/people.hpp"
#include "common/error.hpp"
#include "common/system/secret_input.hpp"

namespace tapline::cli {

namespace {

std::string typed_password(const char* prompt) {
    return read_secret_line(prompt, 2 * page::max_password_bytes);
}

}  // namespace

std::string read_password_hash() {
    if (::isatty(STDIN_FILENO) != 0) {
        const std::string password = typed_password("Password: ");
        if (password != typed_password("Repeat the password: ")) {
            throw Error(
                ErrorKind::usage,
                "bad_password",
                "the two passwords differ",
                "nothing was changed; run the command again"
            );
        }
        return page::hash_password(password);
    }
    std::string line;
    for (char c = 0;
         line.size() < 2 * page::max_password_bytes && std::cin.get(c) && c != '\n' && c != '\r';) {
        line += c;
    }
    constexpr std::string_view byte_order_mark = "\uFEFF";
    return page::hash_password(
        line.substr(line.starts_with(byte_order_mark) ? byte_order_mark.size() : 0)
    );
}

}  // namespace tapline::cli
