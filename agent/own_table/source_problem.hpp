// What `status` reports about a program's own table.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::own_table {

struct SourceProblem {
    std::string what;
    std::string advice;
    const char* code = "source_table";
};

/// Reads only the journal, where the agent notes what it finds.
[[nodiscard]] std::optional<SourceProblem> source_problem(journal::Database& journal);

/// Throws Error{refused, "not_adopted"} for a program's file that isn't connected yet, so that the
/// agent doesn't open it as a journal, with a lock.
void refuse_unconnected(const std::filesystem::path& file);

}  // namespace tapline::own_table
