// Finds everything that a server and a role lack to restore a backup.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/backup/store.hpp"

namespace tapline::backup {

struct RestoreNeed {
    enum class Kind {
        programs,
        server,
        createdb,
        locale,
        collation,
        role,
        extension,
        tablespace,
        right
    };
    enum class Effect {
        blocks,
        created,   ///< a role that the restore creates itself, by running `remedy`
        left_out,  ///< the restore works without it
    };

    Kind kind = Kind::right;
    std::string name;     ///< of the role, extension, locale or tablespace
    std::string problem;  ///< "the role till doesn't exist"
    std::string remedy;   ///< SQL for a superuser, or a step in words
    Effect effect = Effect::blocks;

    /// The problem and its remedy in one printable line.
    [[nodiscard]] std::string text() const;
};

/// Reads the dump itself, so it works for the backups of any release. `server` is any database on
/// the target, with the role that will restore. It leaves nothing behind: the rights of a role that
/// isn't a superuser are tried in a scratch database, without rows. Call require_intact() first.
[[nodiscard]] std::vector<RestoreNeed> find_restore_needs(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& server
);

/// Returns the text() of each need with that effect.
[[nodiscard]] std::vector<std::string> describe_needs(
    const std::vector<RestoreNeed>& needs, RestoreNeed::Effect effect = RestoreNeed::Effect::blocks
);

/// If any need blocks, throws an error that lists them all: Error{refused, "no_postgresql" or
/// "scratch_database"} if the programs or CREATEDB are missing, else Error{data, "restore_needs"}.
void refuse_unmet_needs(
    const Manifest& manifest, const std::vector<RestoreNeed>& needs, const std::string& advice = {}
);

/// Throws Error{data, "backup_damaged"} if the dump's bytes have changed.
void require_intact(const Store& store, const Manifest& manifest);

}  // namespace tapline::backup
