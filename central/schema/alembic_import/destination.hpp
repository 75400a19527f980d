// The directory that an import writes to: a new one, or the result of an earlier import.
#pragma once

#include <filesystem>
#include <vector>

#include "central/schema/alembic_import/history.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/file.hpp"

namespace tapline::alembic {

class Destination {
  public:
    /// Throws Error{usage, "file_exists"} if the path exists and has no revision files, and the
    /// errors of revision::load_lineages().
    explicit Destination(const std::filesystem::path& path);
    ~Destination();
    Destination(const Destination&) = delete;
    Destination& operator=(const Destination&) = delete;

    /// The files that are there already. Empty for a new directory.
    [[nodiscard]] const revision::LineageSet& existing() const noexcept { return existing_; }

    /// Returns the project's revisions that have a file. Throws Error{usage, "file_exists"} if the
    /// files are another project's, Error{refused, "history_changed"} if a parent has changed.
    [[nodiscard]] revision::IdSet imported(const std::vector<AlembicRevision>& revisions) const;

    /// Writes the existing and the new files to a hidden directory, and loads them from there.
    [[nodiscard]] revision::LineageSet stage(std::vector<revision::SourceFile> files);

    /// Creates a new directory atomically. An existing one gets the files one by one, parents
    /// first, so that the next import continues after a crash. Never replaces anything.
    void commit();

  private:
    std::filesystem::path path_;
    std::filesystem::path hidden_;
    std::vector<std::filesystem::path> parents_;  ///< Those that stage() made, deepest first.
    revision::LineageSet existing_;
    std::vector<revision::SourceFile> added_;
};

}  // namespace tapline::alembic
