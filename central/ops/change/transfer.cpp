#include "central/ops/change/transfer.hpp"

#include <map>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/store.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace {

std::vector<Change> changes_of_identity(
    const std::string& directory, const DatabaseIdentity& database
) {
    Plan plan;
    plan.cluster = database.cluster;
    plan.database = database.name;
    return changes_of_database(directory, plan);
}

/// Returns the newest change of the only other database that has this one's name, or "".
std::string find_namesake(const std::string& directory, const DatabaseIdentity& here) {
    std::map<std::string, std::string> newest;
    for (const std::string& id : list_changes(directory)) {
        const Change change = fold(Record(directory, id, {}, Record::Trust::any));
        if (change.plan && change.plan->database == here.name &&
            change.plan->cluster != here.cluster) {
            newest[change.plan->cluster] = id;
        }
    }
    if (newest.size() <= 1) {
        return newest.empty() ? "" : newest.begin()->second;
    }
    std::vector<std::string> choices;
    choices.reserve(newest.size());
    for (const auto& [cluster, id] : newest) {
        choices.push_back(fmt::format("{} on server {}", id, printable(cluster)));
    }
    throw Error(
        ErrorKind::usage,
        "ambiguous_database",
        fmt::format("several other databases are named {}: {}", here.name, joined(choices)),
        "name a change of the one that this database replaces: `tapline-central change transfer "
        "CHANGE`"
    );
}

/// A database lists its backups by their random ids, so its successor knows those of its changes.
bool is_unrelated(pg::Session& session, const std::vector<Change>& changes) {
    const auto listed_since = system_clock().now_utc() - std::chrono::days(fleet::backup_days - 1);
    pg::ArrayBuilder backups;
    for (const Change& change : changes) {
        const auto begun = backup::begun_at(change.backup);
        const Heads& heads = change.planned().begins_at;
        if (begun && *begun > listed_since && !heads.empty() && !heads.back().empty()) {
            backups.text(change.backup);
        }
    }
    constexpr std::string_view known_sql =
        "SELECT FROM tapline.backup WHERE backup_id = ANY($1::text[])";
    return !backups.empty() && (!level::has(session, level::Feature::backups) ||
                                session.query(known_sql, backups).empty());
}

/// Returns "" if nothing speaks against the transfer.
std::string why_not_successor(
    pg::Session& session, const std::string& directory, const Transfer& transfer
) {
    if (transfer.from.cluster == transfer.to.cluster &&
        !session.query("SELECT FROM pg_database WHERE datname = $1", transfer.from.name).empty()) {
        return "the original is still on this server";
    }
    const std::vector<Change> changes = changes_of_identity(directory, transfer.from);
    for (const Change& own : changes_of_identity(directory, transfer.to)) {
        // The changes that an interrupted transfer has moved aren't this database's own.
        if (!own.planned().planned_for && own.id < changes.back().id) {
            return fmt::format("it was used beside the original, by the change {}", own.id);
        }
    }
    return is_unrelated(session, changes) ? "none of that database's changes has run on its data"
                                          : "";
}

}  // namespace

std::optional<Transfer> plan_transfer(
    pg::Session& session, const std::string& directory, const std::string& from_change
) {
    const DatabaseIdentity here = identify(session);
    const std::string id = from_change.empty() ? find_namesake(directory, here) : from_change;
    if (id.empty()) {
        return std::nullopt;
    }
    const Plan plan = fold(Record(directory, id, {}, Record::Trust::any)).planned();
    if (plan.cluster == here.cluster && plan.database == here.name) {
        return std::nullopt;
    }
    const Transfer transfer{{plan.cluster, plan.database}, here};
    if (const std::string why = why_not_successor(session, directory, transfer); !why.empty()) {
        throw Error(
            ErrorKind::refused,
            "not_the_successor",
            fmt::format(
                "{} doesn't replace {} on server {}: {}",
                here.name,
                plan.database,
                plan.cluster,
                why
            ),
            "nothing was changed; set DATABASE_URL to the database that the bar uses now"
        );
    }
    return transfer;
}

std::vector<std::string> transfer_identity(
    const std::string& directory, const Transfer& transfer, const Author& author
) {
    if (transfer.from.cluster == transfer.to.cluster && transfer.from.name == transfer.to.name) {
        return {};
    }
    std::vector<std::string> ids;
    for (const Change& change : changes_of_identity(directory, transfer.from)) {
        ids.push_back(change.id);
    }
    // The newest goes first, so that after a kill no older change looks like the last one.
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
        test_stop_at("change.transfer");
        Record(directory, *id, author, Record::Trust::any)
            .add(
                EventKind::transferred,
                {{"cluster", transfer.to.cluster},
                 {"database", transfer.to.name},
                 {"from_cluster", transfer.from.cluster},
                 {"from_database", transfer.from.name},
                 {"reason", transfer.reason}}
            );
    }
    return ids;
}

}  // namespace tapline::change
