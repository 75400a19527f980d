// Rollback by restore: the change's backup, plus the data added since, replaces the database.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/rollback/carrier.hpp"
#include "central/ops/rollback/losses.hpp"

namespace tapline::change {

struct RestoreOptions {
    HoldTimes hold;
    bool charge_again = false;  ///< taps send the pours since the backup again, at its prices
};

struct Restored {
    std::string kept;  ///< the failed database's name now
    CarriedSince carried;
    std::vector<std::string> settings_left;  ///< SQL: of the database, and a superuser's to set
};

/// context: with the directory of the change's backup. The copy is made beside the live database,
/// and most of what came since goes along, while the bar goes on; only what is left of it, the
/// comparison and the swap hold it up. Throws as Losses; nothing of the live database was changed
/// then.
Restored restore_in_place(
    const ChangeContext& context, const RestoreOptions& options, Record& record, Losses& losses
);

/// Lets `losses` compare a restored copy with one snapshot of the live database, without a hold.
/// It takes locks only if the change renamed something. The copy is kept for the rollback.
void preview_restore(
    const ChangeContext& context, const RestoreOptions& options, Record& record, Losses& losses
);

/// Where the change's own run put its backup; empty: nowhere that is still there.
[[nodiscard]] std::filesystem::path backups_of(const Record& record);

/// "bar_c0007_restored"
[[nodiscard]] std::string copy_name(const Change& change);

/// One that an earlier rollback made and nobody needs any more.
void drop_copy(pg::Session& session, const std::string& copy);

}  // namespace tapline::change
