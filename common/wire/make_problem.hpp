// Builds the error responses of docs/reference/wire.md.
#pragma once

#include <string>
#include <utility>

#include "common/wire/wire.hpp"

namespace tapline::wire {

[[nodiscard]] inline Problem make_problem(
    int status, std::string code, const char* title, const char* action, std::string detail = {}
) {
    return {status, std::move(code), title, std::move(detail), action, {}, {}, {}, {}};
}

}  // namespace tapline::wire
