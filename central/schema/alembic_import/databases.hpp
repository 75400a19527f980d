// The private server on which an import runs Alembic and the new files.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/private_server.hpp"
#include "central/db/pg/session.hpp"
#include "central/schema/alembic_import/project.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::alembic {

/// Alembic migrates this database.
inline constexpr const char* alembic_database = "import_alembic";
/// Files run in these two. They are named like scratch databases, so that guards let them run.
/// The first has the full form, so that the runner skips a CREATE ROLE that Alembic has just run.
inline constexpr const char* files_database = "tapline_scratch_0_000000000000";
inline constexpr const char* base_database = "tapline_scratch_base";

class Databases {
  public:
    /// Starts the server and connects the project to it. Throws as Project::connect().
    explicit Databases(Project& project);

    /// Applies the revisions that were imported earlier, from which both tools then start.
    void set_base(const revision::LineageSet& set, const std::vector<std::string>& ids);

    [[nodiscard]] const revision::IdSet& base() const noexcept { return base_; }

    /// Makes the database a new copy of the base.
    void reset(const std::string& name) const;
    /// Resets Alembic's database and drops the roles that its revisions have created.
    void undo_alembic() const;
    void copy(const std::string& from, const std::string& to) const;
    [[nodiscard]] pg::ConnectOptions connect(const std::string& name) const;

  private:
    void remember_roles();

    pg::PrivateServer server_;
    revision::IdSet base_;
    std::string base_roles_;  ///< An array of oids, as text.
};

}  // namespace tapline::alembic
