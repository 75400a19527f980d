// A missing prerequisite of `setup`. Problems are collected so that one run reports all of them.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/check.hpp"
#include "common/error.hpp"

namespace tapline::setup {

using Problems = std::vector<checks::Check>;

inline void add_problem(
    Problems& problems, std::string code, std::string message, std::string hint
) {
    problems.push_back({std::move(code), checks::Verdict::fail, std::move(message), std::move(hint)}
    );
}

/// Runs a check, and adds the Error that it throws to the list.
template <typename Check>
void collect(Problems& problems, const Check& check) {
    try {
        static_cast<void>(check());
    } catch (const Error& error) {
        add_problem(problems, error.code(), error.what(), error.hint());
    }
}

}  // namespace tapline::setup
