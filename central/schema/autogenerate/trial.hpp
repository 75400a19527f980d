// A scratch database at the draft's parent revisions, in which the draft is tried.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/schema/autogenerate/files.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/lineages/destination.hpp"

namespace tapline::draft {

/// The objects of one lineage, without dependencies. Throws as catalog::read_catalog.
[[nodiscard]] Schema read_lineage_schema(
    pg::Session& session,
    revision::LineageName lineage,
    const std::optional<catalog::Owners>& owners
);

/// Everything throws as ScratchDatabase and Runner.
class Trial {
  public:
    /// `destination` must outlive it. `owners` is passed to catalog::read_catalog.
    Trial(
        const revision::Destination& destination,
        std::vector<std::string> parents,
        pg::ConnectOptions server,
        std::optional<catalog::Owners> owners
    );

    /// Brings the database back to the parents if necessary, and makes the files available to
    /// run().
    void start(const std::vector<DraftFile>& files);
    void run(const DraftFile& file, revision::Direction direction);

    [[nodiscard]] Schema read();
    [[nodiscard]] Schema with_dependencies(Schema schema);

    /// Applies the likely renames, to see how PostgreSQL prints all other definitions afterwards.
    [[nodiscard]] Renamed apply_renames(
        const Schema& head, const Schema& wanted, const RenameOptions& options
    );

  private:
    bool try_rename(const Step& step);

    const revision::Destination& destination_;
    std::vector<std::string> parents_;
    pg::ConnectOptions server_;
    std::optional<catalog::Owners> owners_;
    revision::LineageSet set_;
    std::optional<catalog::ScratchDatabase> scratch_;
    std::optional<revision::Runner> runner_;
    bool at_parents_ = false;
};

}  // namespace tapline::draft
