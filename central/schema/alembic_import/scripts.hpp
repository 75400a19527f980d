// Reads and composes the Python files of an Alembic project, without running them.
#pragma once

#include <filesystem>

#include "common/revision/compose.hpp"

namespace tapline::alembic {

/// Line breaks become spaces.
[[nodiscard]] std::string python_literal(std::string_view text);

/// None, "one", or ("one", "two").
[[nodiscard]] std::string python_tuple(const std::vector<std::string>& values);

/// Returns the ids that the Python files declare, also as `revision: str = `.
[[nodiscard]] revision::IdSet declared_ids(const std::filesystem::path& versions);

struct Versions {
    std::filesystem::path directory{};  ///< empty: no project was found, or several
    std::vector<std::string> heads{};
    revision::IdSet ids{};
};

/// Looks for the folder `versions` beside an env.py, at most three levels below `root`. Its
/// subfolders count if a settings file on the way turns `recursive_version_locations` on.
[[nodiscard]] Versions find_versions(const std::filesystem::path& root);

/// An ordinary revision that runs the SQL of `fresh`, one statement for each line.
[[nodiscard]] revision::SourceFile compose_script(const revision::NewRevision& fresh);

}  // namespace tapline::alembic
