// Observes a database while it runs revisions, to record the schema that is expected afterwards.
#pragma once

#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/recorded_schema.hpp"

namespace tapline::catalog {

class SchemaRecorder {
  public:
    /// The states between steps are recorded only until all records together have this size.
    static constexpr std::size_t max_intermediate_bytes = 8U << 20U;

    /// Call it before the first of the steps that lead to `target`. `set` must outlive it. It reads
    /// the accepted differences itself, and throws as check_database().
    SchemaRecorder(
        const revision::LineageSet& set, CheckOptions options, revision::AppliedHeads target
    );

    /// Call it after each step. It stores the schemas in that database. A lineage has none if it
    /// began at base, or if its snapshot is built in.
    void record(const revision::AppliedHeads& heads);

    [[nodiscard]] const RecordedSchemas& schemas() const noexcept { return schemas_; }

  private:
    const revision::LineageSet& set_;
    CheckOptions options_;
    revision::AppliedHeads target_;
    std::size_t bytes_left_ = max_intermediate_bytes;
    std::map<std::size_t, std::string> first_keys_;  ///< of the lineages to record, by their index
    std::vector<ComparedSchemas> before_;
    RecordedSchemas schemas_;
};

}  // namespace tapline::catalog
