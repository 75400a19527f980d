// Observes a database while it runs revisions, to record the schema that is expected afterwards.
#pragma once

#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/recorded_schema.hpp"

namespace tapline::catalog {

class SchemaRecorder {
  public:
    /// Call it before the first step, which leads to `target`. `set` must outlive it. It reads the
    /// accepted differences itself, and throws as check_database().
    SchemaRecorder(
        const revision::LineageSet& set, CheckOptions options, revision::AppliedHeads target
    );

    /// Call it after the last step. It stores the schemas in that database, and returns them. A
    /// lineage has none if it began at base, or if its snapshot is built in.
    RecordedSchemas record();

  private:
    const revision::LineageSet& set_;
    CheckOptions options_;
    revision::AppliedHeads target_;
    std::map<std::size_t, std::string> keys_;  ///< of the lineages to record, by their index
    std::vector<ComparedSchemas> before_;
};

}  // namespace tapline::catalog
