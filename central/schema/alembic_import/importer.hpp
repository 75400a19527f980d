// Converts an Alembic project into revision files and verifies them.
#pragma once

#include "central/schema/alembic_import/convert.hpp"
#include "central/schema/alembic_import/proof.hpp"
#include "central/schema/lint/lint.hpp"

namespace tapline::alembic {

/// A revision with the files that it became.
struct ImportedFiles {
    Imported revision;
    std::vector<std::string> files;
    std::vector<std::string> allowed;  ///< hazards that lint would stop
};

/// A step whose SQL a person has to write.
struct MissingStep {
    std::string id;
    revision::Direction direction = revision::Direction::upgrade;
    std::string reason;
    bool recorded = false;  ///< See Half::recorded.
};

struct ImportRequest {
    std::filesystem::path directory;
    bool incomplete = false;  ///< Writes the files even if steps are missing or differ.
    bool verify = true;
};

struct ImportResult {
    std::vector<ImportedFiles> revisions;  ///< Only the new ones.
    std::vector<MissingStep> missing;
    std::vector<StepProof> proofs;
    std::size_t file_count = 0;
    bool refused = false;  ///< Nothing was converted, because steps are missing.
    bool written = false;
    revision::IdSet already_imported;
    std::vector<std::string> heads;  ///< Of all files, old and new.
    lint::Report lint;               ///< Of the files that a later import adds.
};

/// Receives each verified step, and may throw to stop the run.
using OnStep = std::function<void(const StepProof&)>;

/// Imports the revisions that the directory lacks. Throws as Destination and Project.
[[nodiscard]] ImportResult import_project(
    Project& project, const ImportRequest& request, const OnStep& on_step
);

/// Compares the files with Alembic on a private server.
[[nodiscard]] std::vector<StepProof> verify_files(
    Project& project, const std::filesystem::path& directory, const OnStep& on_step
);

/// No step differs or fails, and none is left untried.
[[nodiscard]] bool all_good(const std::vector<StepProof>& proofs);

}  // namespace tapline::alembic
