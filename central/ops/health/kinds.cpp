#include "central/ops/health/kinds.hpp"

#include <algorithm>

namespace tapline::health {

namespace {

constexpr auto kind_table = std::to_array<Kind>({
    {"fork", "devices", "A second device shows the journal of {0}."},
    {"pending", "devices", "{0} waits to be admitted."},
    {"stuck", "devices", "{0} reports, but its pours don't arrive. Waiting: {1}."},
    {"silent", "devices", "{0} is silent."},
    {"unheard", "devices", "{0} is enrolled, but has not reported yet."},
    {"finding", "devices", "{0} reports: {1}"},
    {"backend", "devices", "The backend at {0} doesn't answer, so nobody can pour at {1}."},
    {"authorisation", "devices", "At {1}, {0}."},
    {"table_locked",
     "transactions",
     "The process {0} keeps tables locked that the bar needs: {1}."},
    {"replaced_card", "devices", "An earlier SD card of {0} still held pours: {1}."},
    {"report_overdue", "devices", "{0} no longer sends the results of its own checks."},
    {"open_transaction",
     "transactions",
     "Pours wait while the process {0} keeps a transaction open ({1})."},
    {"shared_identity", "devices", "Several devices report as {0}."},
    {"room", "devices", "The SD card of {0} is nearly full: {1} MiB are free.", "disk_space"},
    {"certificate",
     "devices",
     "{0} has not renewed its certificate, whose last day is {1}.",
     "certificate_renewal"},
    {"clock", "devices", "The clock of {0} is wrong by {1}.", "clock_offset"},
    {"old_root", "devices", "{0} doesn't trust the new CA yet."},
    {"old_issuer", "devices", "{0} still has a certificate from the old CA."},
    {"old_address", "devices", "{0} doesn't use the server's new address yet."},
    {"idle", "activity", "{0} has stopped pouring, while other taps of its bar pour."},
    {"shared_tap", "activity", "{0} pours from the same tap and keg as {1}."},
    {"outage",
     "outages",
     "Pours didn't reach central for {2}. The backend or staff booked {0} of them; {1} of those "
     "differ from what tapline would have charged."},
    {"quarantine", "quarantine", "{0} {0:pour|pours} in quarantine: {1}", "quarantined"},
    {"flagged", "flags", "{0} {0:pour is|pours are} flagged: {1}."},
    {"gap", "gaps", "The database may have lost what was entered between {0} and {1}."},
    {"card_in_gap",
     "gaps",
     "An earlier SD card or journal of {0} may have pours that a restore has lost."},
    {"no_rules", "rules", "No pour can be settled: {0}"},
    {"history_trigger", "rules", "A trigger that records tapline.{0} is disabled or missing."},
    {"no_history", "rules", "Nothing records tapline.{0}."},
    {"value_misfit", "rules", "Values of {0} don't fit its column: {1}"},
    {"value_without_rule",
     "rules",
     "Taps send values of {0}, but no rule copies them to a column."},
    {"hold", "safety", "Settling is on hold: {0}"},
    {"backup", "safety", "There is no recent verified backup."},
    {"rollout_failed", "rollout", "The rollout has stopped, because the migration failed on {0}."},
    {"rollout_paused", "rollout", "{0} has paused the rollout."},
    {"rollback_outdated",
     "rollout",
     "A restore has brought back an outdated rollback of journals."},
    {"rollout_stuck", "rollout", "{0} gets no later revision, because it waits to drop a column."},
    {"lost_deployment",
     "rollout",
     "The restored database lacks a deployment: taps already have the revision {0}."},
    {"other_revisions",
     "rollout",
     "{0} is left out of rollouts: it has the unpublished revision {1}."},
    {"backup_copy", "safety", "The off-site copy of the backups is not up to date.{0}"},
    {"no_copy_command", "safety", "No command copies the backups off the machine."},
    {"backup_missing", "safety", "The newest verified backup, {0}, is gone from {1}."},
    {"backup_damaged", "safety", "The backup {0} in {1} is damaged."},
    {"server_check", "checks", "{1}", "check_error"},
    {"stale_check", "checks", "Central has stopped running the check “{0}”."},
    {"stale_nightly", "checks", "The nightly check “{0}” is overdue."},
    {"fsync_off", "durability", "PostgreSQL runs with fsync off."},
    {"full_page_writes_off", "durability", "PostgreSQL runs with full_page_writes off."},
    {"autovacuum_off", "durability", "PostgreSQL runs with autovacuum off."},
    {"database_read_only", "database", "The database is read-only, so no pour is settled."},
    {"connections", "database", "{0} of PostgreSQL's {1} connections are in use."},
    {"wal_archive", "database", "PostgreSQL can't archive the WAL file {0}."},
    {"synchronous_standby",
     "replication",
     "No pour is settled, because commits wait for a missing standby: {0}"},
    {"standby_missing", "replication", "Standbys that follow the primary: {0} of {1}."},
    {"standby_lag", "replication", "The standby {0} is {1} MiB behind."},
    {"continuous_copy", "replication", "The continuous copy of the database has stopped."},
    {"continuous_copy_lag",
     "replication",
     "The continuous copy of the database is {0} MiB behind."},
    {"continuous_copy_overdue",
     "replication",
     "The continuous copy has taken no new base backup for two days."},
    {"continuous_copy_kept",
     "replication",
     "The second machine keeps an earlier copy, which may hold entries that this database lacks."},
    {"unused_slot", "replication", "The unused replication slot {0} keeps {1} MiB of WAL."},
    {"lost_slot",
     "replication",
     "The replication slot {0} is lost: the WAL that it needs is gone."},
    {"central_silent", "centrals", "The central {0} has stopped reporting."},
    {"tls_differs", "centrals", "These centrals don't all have the same CAs: {0}."},
    {"ca_certificate", "centrals", "The last day of the CA's certificate is {0}."},
    {"server_disk", "centrals", "A disk of {0} is nearly full: {1} MiB are free."},
    {"server_clock", "centrals", "The clocks of {0} and PostgreSQL differ by {1} s."},
    {"server_certificate", "centrals", "The last day of the server's certificate is {0}."},
    {"page_certificate", "centrals", "The last day of the page's certificate on {1} is {0}."},
    {"page_off", "centrals", "The page of {0} is off: {1}"},
    {"webhook", "alerts", "Alerts don't reach a webhook: {0}"},
    {"unread", "", "The part “{0}” could not be read: {1}"},
    // Only `status` and the doctor find this, because the service may not read the list of roles.
    {"missing_grants", "revisions", "The role {0} lacks rights on tapline's tables."},
    // Only `status` finds this, because the service can't look into homes.
    {"recovery_key_here", "checks", "The recovery key still lies on the server, in {0}."},
    {"utc_days", "checks", "Days are counted in UTC, but this server's time zone is {0}."},
    // Only the page finds these, because they need the bar's tables or the records of changes.
    {"keg_empty", "kegs", "The keg on {0} is empty ({1})."},
    {"keg_low", "kegs", "The keg on {0} is nearly empty ({1})."},
    {"altered",
     "yesterday",
     "{0} {0:pour|pours} of yesterday {0:was|were} edited or deleted after settling."},
    {"change_rehearsed", "changes", "Change {0} waits for approval: {1}"},
    {"change_failed", "changes", "Change {0} has failed: {1}"},
    {"change_cut", "changes", "Change {0} was interrupted: {1}"},
    {"change_broken", "changes", "The record of change {0} was altered or damaged."},
});

}  // namespace

std::span<const Kind> all_kinds() noexcept {
    return kind_table;
}

const Kind* find_kind(std::string_view name) noexcept {
    const auto* found = std::ranges::find(kind_table, name, &Kind::name);
    return found == kind_table.end() ? nullptr : found;
}

}  // namespace tapline::health
