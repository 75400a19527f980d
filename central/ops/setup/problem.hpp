// A missing prerequisite of `setup`. Problems are collected so that one run reports all of them.
#pragma once

#include <string>
#include <vector>

#include "common/error.hpp"

namespace tapline::setup {

struct Problem {
    std::string code;
    std::string message;
    std::string hint;
};

using Problems = std::vector<Problem>;

/// Runs a check, and adds the Error that it throws to the list.
template <typename Check>
void collect(Problems& problems, const Check& check) {
    try {
        static_cast<void>(check());
    } catch (const Error& error) {
        problems.push_back({error.code(), error.what(), error.hint()});
    }
}

}  // namespace tapline::setup
