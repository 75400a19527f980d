// Formats the report of import-alembic as text and as JSON.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/alembic_import/importer.hpp"

namespace tapline::cli {

using alembic::ImportedFiles;
using alembic::MissingStep;

[[nodiscard]] nlohmann::ordered_json missing_json(const std::vector<MissingStep>& missing);
/// "upgrade 0005_x: why", a line each.
[[nodiscard]] std::string missing_text(const std::vector<MissingStep>& missing);

/// The revisions with a step that is missing, fails or differs, in their order.
[[nodiscard]] std::vector<std::string> needing_a_person(const alembic::ImportResult& result);

[[nodiscard]] nlohmann::ordered_json revisions_json(const std::vector<ImportedFiles>& all);
[[nodiscard]] std::string revisions_text(const std::vector<ImportedFiles>& all);

[[nodiscard]] nlohmann::ordered_json proofs_json(const std::vector<alembic::StepProof>& proofs);
/// One line; with differences more lines below it.
[[nodiscard]] std::string proof_text(const alembic::StepProof& proof);
/// "24 of 26 steps equal; …"
[[nodiscard]] std::string summary_text(const std::vector<alembic::StepProof>& proofs);

}  // namespace tapline::cli
