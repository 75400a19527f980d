// Reads the password of an account of the page.
#pragma once

#include <string>

namespace tapline::cli {

/// Asks twice at a terminal, and otherwise reads one line of standard input. It is never an
/// argument, which every user of the machine can read. Throws Error{usage, "bad_password"}.
[[nodiscard]] std::string read_password_hash();

}  // namespace tapline::cli
