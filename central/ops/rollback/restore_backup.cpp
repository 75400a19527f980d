#include "central/ops/rollback/restore_backup.hpp"

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/ingest/decisions/decision_file.hpp"
#include "central/ingest/decisions/repeat.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/schema/migration/own_schema.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view other_owner_sql = R"sql(
SELECT rolname FROM pg_class c JOIN pg_roles r ON r.oid = c.relowner
WHERE c.oid = to_regclass('tapline.receipt') AND rolname <> current_user AND pg_has_role(r.oid, 'MEMBER')
)sql";

/// A dump is older than its own verification and copy.
void record_own_backup(pg::Session& restored, const backup::Manifest& manifest) {
    constexpr std::string_view known_sql = "SELECT FROM tapline.backup WHERE backup_id = $1";
    if (restored.query(known_sql, manifest.id).empty()) {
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
    restored.run(
        "UPDATE tapline.central SET stopped = true;"
        " UPDATE tapline.controller SET findings = NULL, examined_at = NULL;"
        " DELETE FROM tapline.alert_outbox; DELETE FROM tapline.alert"
    );
}

}  // namespace

std::string raise_restored_copy(pg::ConnectOptions copy) {
    pg::Session session(copy);
    for (const pg::Row row : session.run(other_owner_sql)) {
        copy.role = row.text(0);
    }
    const bool was_behind = access::is_behind_head(session);
    migration::raise_own_schema(copy);
    return was_behind ? fmt::format("raised tapline's own schema to {}", access::own_head) : "";
}

std::string obstacle_text(pg::Session& session) {
    const auto obstacle = level::has(session, level::Feature::settling)
                              ? access::find_schema_obstacle(session)
                              : std::nullopt;
    return obstacle ? fmt::format(
                          "central of this release settles nothing yet, because {}; {}",
                          obstacle->what(),
                          obstacle->hint()
                      )
                    : "";
}

std::string restore_decisions(pg::Session& restored, const std::filesystem::path& file) {
    const auto text = read_file_if_exists(file, decisions::max_file_bytes);
    if (!text || access::find_schema_obstacle(restored)) {
        return {};
    }
    try {
        decisions::import_decisions(restored, *text);
    } catch (const Error& error) {
        if (error.code() != "decisions_file") {
            throw;
        }
        return fmt::format("{}; {}", error.what(), error.hint());
    }
    decisions::repeat_lost_decisions(restored, decisions::Retry::now);
    return {};
}

RestoredBackup restore_backup(
    const backup::Store& store,
    const backup::Manifest& manifest,
    const backup::Work& work,
    const backup::RestoreTarget& target,
    const std::filesystem::path& decisions_file
) {
    RestoredBackup restored;
    backup::RestoreTarget prepared = target;
    prepared.prepare = [&](const pg::ConnectOptions& copy) {
        pg::Session session(copy);
        for (const std::string& line :
             backup::apply_properties(session, manifest.properties, target.name)) {
            restored.notes.push_back("this server rejected " + printable(line));
        }
        if (level::has(session, level::Feature::settling)) {
            if (std::string note = raise_restored_copy(copy); !note.empty()) {
                restored.notes.push_back(std::move(note));
            }
            // The hold of the change that took the backup would keep taps and tills out.
            end_hold(copy, std::nullopt);
            record_own_backup(session, manifest);
            forget_reports(session);
            settle::record_restore(session, manifest.taken_at);
            if (std::string note = restore_decisions(session, decisions_file); !note.empty()) {
                restored.notes.push_back(std::move(note));
            }
            restored.has_gap = true;
            restored.obstacle = obstacle_text(session);
        }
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
