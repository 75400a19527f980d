#include "central/ops/rollback/restore_backup.hpp"

#include "central/db/level/schema_level.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// A dump is older than its own verification and copy.
void record_own_backup(pg::Session& restored, const backup::Manifest& manifest) {
    constexpr std::string_view known_sql = "SELECT FROM tapline.backup WHERE backup_id = $1";
    if (!fleet::records_backups(restored) || restored.query(known_sql, manifest.id).empty()) {
        return;
    }
    std::ignore = fleet::mark_backup_verified(restored, manifest.id, revision::who());
    if (!manifest.copied_at.empty()) {
        std::ignore = fleet::mark_backup_copied(restored, manifest.id);
        fleet::set_copy_error(restored, "");
    }
}

/// Reports and alerts describe the time of the backup. What still holds is reported anew.
void forget_reports(pg::Session& restored) {
    if (level::has(restored, level::Feature::centrals)) {
        restored.run("UPDATE tapline.central SET stopped = true");
    }
    if (level::has(restored, level::Feature::page)) {
        restored.run("UPDATE tapline.controller SET findings = NULL, examined_at = NULL");
    }
    if (level::has(restored, level::Feature::fleet_upkeep)) {
        restored.run("DELETE FROM tapline.alert_outbox; DELETE FROM tapline.alert");
    }
}

}  // namespace

RestoredBackup restore_backup(
    const backup::Store& store,
    const backup::Manifest& manifest,
    const backup::Work& work,
    const backup::RestoreTarget& target
) {
    RestoredBackup restored;
    backup::RestoreTarget prepared = target;
    prepared.prepare = [&](const pg::ConnectOptions& copy) {
        pg::Session session(copy);
        for (const std::string& line :
             backup::apply_properties(session, manifest.properties, target.name)) {
            restored.notes.push_back("this server rejected " + printable(line));
        }
        // The hold of the change that took the backup would keep taps and tills out.
        end_hold(copy, std::nullopt);
        record_own_backup(session, manifest);
        forget_reports(session);
        restored.has_gap = settle::record_restore(session, manifest.taken_at);
        if (target.prepare) {
            target.prepare(copy);
        }
    };
    for (const backup::RestoreNeed& need :
         backup::restore_database(store, manifest, work, prepared)) {
        restored.notes.push_back(
            need.effect == backup::RestoreNeed::Effect::created
                ? "created the role " + printable(need.name) + ", which can't log in yet"
                : need.text()
        );
    }
    if (!manifest.excluded.empty()) {
        restored.notes.push_back("the backup lacks " + joined(manifest.excluded));
    }
    return restored;
}

}  // namespace tapline::change
