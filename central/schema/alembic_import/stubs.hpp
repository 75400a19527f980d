// Writes stubs into an Alembic project, so that it knows the revisions that tapline applies.
#pragma once

#include "common/revision/lineage.hpp"

namespace tapline::alembic {

struct ExportedStubs {
    std::vector<std::string> written;
    revision::IdSet existing;  ///< The ids that the project had before.
};

/// Throws Error{usage, "no_directory"} and the errors of revision::write_new_file().
[[nodiscard]] ExportedStubs export_stubs(
    const revision::Lineage& lineage, const std::string& directory
);

}  // namespace tapline::alembic
