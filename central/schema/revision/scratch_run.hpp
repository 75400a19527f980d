// Runs the user's statements in a scratch database. It shares its server with the live database, so
// roles, other databases and tablespaces must stay as they are.
#pragma once

#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/cluster_wide.hpp"
#include "common/error.hpp"
#include "common/revision/lineage.hpp"

namespace tapline::revision {

/// Tells a runner on `scratch` who owns the database `source`, if that is another role.
void inherit_database_owner(pg::Session& source, pg::ConnectOptions& scratch);

/// The severity of the notice that a scratch database lacks a statement's changes to the schema.
inline constexpr std::string_view undone_severity = "UNDONE";

/// The same for a write that needs rows or tables which a scratch database lacks.
inline constexpr std::string_view failed_write_severity = "FAILED";

/// Whether other rows or objects in the database could make the failed statement pass.
[[nodiscard]] bool depends_on_contents(const Error& error);

struct Omission {
    std::string message{};  ///< Empty if nothing was left out.
    std::string_view severity = "SKIPPED";
};

class ScratchRun {
  public:
    /// Call it outside a transaction. The session must outlive this object.
    ScratchRun(pg::Session& session, const Lineage& lineage);

    /// Runs a statement in the caller's transaction, unchanged if the database is live. Returns
    /// what was left out. Throws Error{refused, "cluster_wide"} if the statement needs a
    /// role that is missing, or if a rehearsal would have to leave something out. Who wants only
    /// the schema may skip an INSERT, UPDATE, DELETE or MERGE that fails for lack of the live data,
    /// and a GRANT that this role may not make.
    [[nodiscard]] Omission run(const std::string& sql, bool skips_failing_writes = false);

    [[nodiscard]] bool is_live() const noexcept { return database_ == Database::live; }

    /// The role that has to get all new objects, as in the live database; may be empty.
    [[nodiscard]] const std::string& object_owner() const noexcept { return object_owner_; }

  private:
    enum class Database { live, schema, rehearsal };

    void adopt_owner();
    [[nodiscard]] Omission run_statement(const std::string& sql);
    /// Undoes the statement if it changed anything outside this database.
    [[nodiscard]] Omission run_confined(const std::string& sql);

    pg::Session& session_;
    Database database_ = Database::live;
    RoleHistory roles_;
    std::string object_owner_;
};

}  // namespace tapline::revision
