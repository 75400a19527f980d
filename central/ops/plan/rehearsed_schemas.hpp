// The expected schemas of a rehearsal inside its record, from where the run stores them.
//
//   DIR/c0007/2.schemas.json   {"format": 1, "schemas": {KEY: SNAPSHOT}}
#pragma once

#include "central/ops/plan/revision_copy.hpp"
#include "central/schema/catalog/recorded_schema.hpp"

namespace tapline::change {

/// The files for the event `rehearsed`.
[[nodiscard]] TextsByName schema_files(const catalog::RecordedSchemas& schemas);

/// There are none if an earlier release has rehearsed the change. Throws Error{data,
/// "record_broken"} for a file that can't be read.
[[nodiscard]] catalog::RecordedSchemas rehearsed_schemas(const Record& record);

}  // namespace tapline::change
