#include "central/ops/rollback/restore_backup.hpp"

#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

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
