// Tests a plan and its rollback on a restored copy of the database.
#pragma once

#include "central/ops/backup/store.hpp"
#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::change {

struct RehearsedCopy {
    const Plan& plan;
    const revision::LineageSet& set;
    revision::RunOptions run;  ///< on the copy, with the rights that the change will have
    pg::ConnectOptions maker;  ///< who may make databases, to compare with
    const ChangeContext& context;
    const backup::TrialCopy& restored;
};

/// Throws where a step fails, as Runner.
[[nodiscard]] Rehearsal rehearse(const RehearsedCopy& copy);

/// The newest verified one of the database as it was planned for. Throws Error{refused,
/// "no_backup"}.
[[nodiscard]] backup::Manifest backup_to_rehearse(const backup::Store& store, const Plan& plan);

/// Whether backup_to_rehearse() would refuse; false if the directory can't be read.
[[nodiscard]] bool lacks_backup(const std::filesystem::path& backups, const Plan& plan);

}  // namespace tapline::change
