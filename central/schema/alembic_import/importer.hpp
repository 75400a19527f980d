// Converts an Alembic project into a new directory of revision files and verifies them.
#pragma once

#include "central/schema/alembic_import/convert.hpp"
#include "central/schema/alembic_import/proof.hpp"

namespace tapline::alembic {

/// A revision with the files that it became.
struct ImportedFiles {
    Imported revision;
    std::vector<std::string> files;
    std::vector<std::string> allowed;  ///< hazards that lint would stop
};

/// A step that has no SQL.
struct MissingStep {
    std::string id;
    revision::Direction direction = revision::Direction::upgrade;
    std::string reason;
};

struct ImportRequest {
    std::filesystem::path directory;
    bool incomplete = false;  ///< Writes the files even if steps are missing or differ.
    bool verify = true;
};

struct ImportResult {
    std::vector<ImportedFiles> revisions;
    std::vector<MissingStep> missing;
    std::vector<StepProof> proofs;
    std::size_t file_count = 0;
    bool refused = false;  ///< Nothing was converted, because steps are missing.
    bool written = false;
};

/// Receives each verified step, and may throw to stop the run.
using OnStep = std::function<void(const StepProof&)>;

/// Writes the whole directory or nothing. Throws Error{usage, "file_exists"} if it exists.
[[nodiscard]] ImportResult import_project(
    Project& project, const ImportRequest& request, const OnStep& on_step
);

/// Compares the files with Alembic on a private server.
[[nodiscard]] std::vector<StepProof> verify_files(
    Project& project,
    const std::vector<AlembicRevision>& revisions,
    const std::filesystem::path& directory,
    const OnStep& on_step
);

/// No step differs or fails, and none is left untried.
[[nodiscard]] bool all_good(const std::vector<StepProof>& proofs);

}  // namespace tapline::alembic
