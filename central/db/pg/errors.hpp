// Turns what PostgreSQL reports into the Errors that session.hpp lists. Private to central/db/pg.
#pragma once

#include <string>
#include <string_view>

#include "common/error.hpp"

namespace tapline::pg {

/// The fields of an error that decide its code.
struct Diagnostics {
    std::string message;
    std::string sqlstate{};
    /// The function of PostgreSQL's source that raised it.
    std::string source_function{};
    /// True if it arose inside a trigger or a function.
    bool has_context = false;
};

[[nodiscard]] Error connect_error(std::string_view message);
[[nodiscard]] Error statement_error(const Diagnostics& diagnostics, bool connected);
/// Throws Error{data, "nul_byte"}.
void require_no_nul(std::string_view text);

}  // namespace tapline::pg
