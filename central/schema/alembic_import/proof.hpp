// Verifies step by step that imported files match Alembic, in two databases on a private server.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "central/schema/alembic_import/databases.hpp"
#include "central/schema/alembic_import/project.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/revision/run_options.hpp"

namespace tapline::alembic {

/// What one step showed. Expected is Alembic's database, found is ours.
struct StepProof {
    enum class Outcome {
        equal,
        differs,        ///< findings and data say in what
        ours_fails,     ///< reason
        alembic_fails,  ///< reason: Alembic can't do the step itself, so there is nothing to equal
        not_imported,   ///< a section that is to be written by hand
        no_way_back,    ///< downgrade: irreversible
        not_tried,      ///< after an upgrade that Alembic can't do
    };
    std::string id;
    revision::Direction direction = revision::Direction::upgrade;
    Outcome outcome = Outcome::equal;
    std::string reason;
    std::vector<catalog::Finding> findings;
    std::vector<std::string> data;
    std::vector<std::string> notes;  ///< that no step before it had
};

[[nodiscard]] std::string_view to_string(StepProof::Outcome outcome) noexcept;

class Proof {
  public:
    /// set: the imported files as the lineage `app`; what it has and the project hasn't are parts
    /// of what stands on them. All three must outlive it.
    Proof(const Project& project, const revision::LineageSet& set, const Databases& databases);

    /// From the databases' base up to the heads, then down again. revisions: those beyond the base.
    /// tell: each verdict as it comes.
    [[nodiscard]] std::vector<StepProof> run(
        const std::vector<AlembicRevision>& revisions,
        const std::function<void(const StepProof&)>& tell
    );

  private:
    [[nodiscard]] StepProof up(const AlembicRevision& revision);
    [[nodiscard]] StepProof down(const AlembicRevision& revision);
    /// The ids of our files that make up the revision, the lowest first; none: it has no file.
    [[nodiscard]] std::vector<std::string> files_of(const std::string& id) const;
    /// Whether all of its files are without such statements, or one is a guard.
    [[nodiscard]] bool is_empty(const std::string& id, revision::Direction direction) const;
    [[nodiscard]] bool has_guard(const std::string& id, revision::Direction direction) const;
    [[nodiscard]] bool irreversible(const std::string& id) const;
    /// Afterwards Alembic's database is to be what it was before the upgrade, whatever it did.
    [[nodiscard]] bool needs_copy(const std::string& id) const;
    void forget(const std::string& id);
    void compare(StepProof& proof);
    void try_behind_guard(StepProof& proof);
    void start_over_from_alembic();
    void go_back_to_before(const std::string& id);
    /// Runs the files of the revision (its parts, too). Empty, or why it failed.
    [[nodiscard]] std::string run_ours(const std::string& id, revision::Direction direction);
    void set_version_rows(pg::Session& session, const std::vector<std::string>& ids);

    const Project& project_;
    const revision::LineageSet& set_;
    const Databases& databases_;
    revision::RunOptions options_;
    revision::IdSet project_ids_;
    std::vector<AlembicRevision> upgraded_;  ///< What Alembic has applied, in order.
    std::set<std::string> noted_;
    revision::IdSet applied_;  ///< of our files, parts included
};

}  // namespace tapline::alembic
