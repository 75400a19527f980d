// Writes files into an Alembic project: stubs, so that it knows the revisions that tapline applies,
// and ordinary revisions for added columns.
#pragma once

#include <filesystem>

#include "common/revision/compose.hpp"

namespace tapline::alembic {

struct ExportedStubs {
    std::vector<std::string> written;
    revision::IdSet existing;  ///< The ids that the project had before.
};

/// Throws Error{usage, "no_directory"} and the errors of revision::write_new_file().
[[nodiscard]] ExportedStubs export_stubs(
    const revision::Lineage& lineage, const std::string& directory
);

struct Versions {
    std::filesystem::path directory{};  ///< empty: no project was found, or several
    std::vector<std::string> heads{};
    revision::IdSet ids{};
};

/// Looks for the folder `versions` beside an env.py, at most three levels below `root`.
[[nodiscard]] Versions find_versions(const std::filesystem::path& root);

/// An ordinary revision that runs the SQL of `fresh`, one statement for each line.
[[nodiscard]] revision::SourceFile compose_script(const revision::NewRevision& fresh);

}  // namespace tapline::alembic
