#include "central/ops/change/restore_gate.hpp"

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "central/ops/rollback/restore_rights.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr const char* snapshot_remedy =
    "take a snapshot at the database's host, and name it with --host-snapshot NAME";

/// Describes the rollback that needs no restore by tapline; empty if there is none.
std::string rollback_without_restore(const GateInput& input) {
    const Change& change = input.change;
    if (!input.host_snapshot.empty()) {
        return fmt::format(
            "the host's snapshot '{}' takes its place", printable(input.host_snapshot)
        );
    }
    if (is_own_upgrade(change.planned())) {
        return "an upgrade of tapline is never undone by a restore";
    }
    if (only_installs_tapline(change.planned())) {
        return "`uninstall` needs none";
    }
    if (!change.rehearsal) {
        return "the rehearsal will show whether one is needed";
    }
    if (const auto& tables = change.rehearsal->downgrade_loses; !tables.empty()) {
        return "the downgrade needs none, but loses what the change removes or overwrites in " +
               joined(tables);
    }
    return change.rehearsal->downgrade_proven
               ? "the downgrade needs none, but a half-done step must be finished before it"
               : "";
}

}  // namespace

Gate pooler_gate(const pg::Session& session) {
    return {
        "sessions",
        !session.is_pooled(),
        "DATABASE_URL leads through a pooler, whose idle sessions would block a restore",
        "connect directly to PostgreSQL for changes"};
}

Gate sessions_gate(const GateInput& input, pg::Session& session, bool has_begun) {
    if (Gate gate = pooler_gate(session); !gate.open) {
        return gate;
    }
    auto obstacle = missing_restore_right(input.context.connect);
    if (!obstacle) {
        obstacle = blocking_sessions(session);
    }
    if (const auto excluded = pg::read_exclusions(session).names; !obstacle && !excluded.empty()) {
        const bool is_needed = rollback_without_restore(input).empty();
        return {
            "sessions", true, "a restore would leave behind " + joined(excluded), "", is_needed};
    }
    if (!obstacle) {
        return {"sessions", true, "this role may swap the databases for a restore", ""};
    }
    const std::string other =
        has_begun ? "the change has started" : rollback_without_restore(input);
    return {
        "sessions",
        !other.empty(),
        fmt::format(
            "this role can't do a restore ({}); {}",
            obstacle->problem,
            other.empty() ? "nothing else can roll this change back" : other
        ),
        fmt::format(
            "give the revisions a full downgrade; or {}; or {}", obstacle->remedy, snapshot_remedy
        ),
        true};
}

Gate with_restore_needs(Gate gate, const GateInput& input, const backup::Manifest& newest) {
    const Change& change = input.change;
    const pg::ConnectOptions& connect = input.context.connect;
    // A superuser lacks nothing on the database's own server.
    if (change.state >= State::running ||
        pg::Session(connect).run("SELECT current_setting('is_superuser')::bool")[0].boolean(0)) {
        return gate;
    }
    const bool has_other_rollback = !rollback_without_restore(input).empty();
    std::vector<backup::RestoreNeed> needs;
    try {
        needs = backup::find_restore_needs(backup::Store(input.context.backups), newest, connect);
    } catch (const Error& error) {
        return {
            gate.name,
            gate.open && has_other_rollback,
            gate.measured +
                "; this role's rights couldn't be checked: " + printable_message(error.what()),
            "only a restore can roll this change back, so remove the cause and try again"};
    }
    // The gate `sessions` reports these.
    std::erase_if(needs, [](const backup::RestoreNeed& need) {
        return need.kind == backup::RestoreNeed::Kind::createdb ||
               need.kind == backup::RestoreNeed::Kind::server;
    });
    const std::vector<std::string> lines = backup::describe_needs(needs);
    if (lines.empty()) {
        return gate;
    }
    return {
        gate.name,
        has_other_rollback,
        gate.measured + ", but this role can't restore it: " + joined(lines, "; "),
        "only a restore can roll this change back, so give the role what it lacks; or remove the "
        "cause and run `tapline-central backup take`; or " +
            std::string(snapshot_remedy),
        true};
}

}  // namespace tapline::change
