#include "central/schema/lint/hazard.hpp"

#include <algorithm>
#include <array>

namespace tapline::lint {

namespace {

using enum Severity;

constexpr std::array policies = {
    HazardPolicy{
        Hazard::table_rewrite,
        "table_rewrite",
        block,
        "pours can't be settled meanwhile, and the delay grows with the table's size",
        "add a new column, fill it in batches, switch the clients to it, then drop the old column"},
    HazardPolicy{
        Hazard::full_scan_under_lock,
        "full_scan_under_lock",
        block,
        "pours can't be settled meanwhile, and the delay grows with the table's size",
        "ADD CONSTRAINT … CHECK … NOT VALID first, VALIDATE CONSTRAINT in a later revision"},
    HazardPolicy{
        Hazard::index_build_under_lock,
        "index_build_under_lock",
        block,
        "pours can't be settled meanwhile, and the delay grows with the table's size",
        "CREATE UNIQUE INDEX CONCURRENTLY in a revision with transaction=off, then ADD CONSTRAINT "
        "… USING INDEX"},
    HazardPolicy{
        Hazard::blocks_writes,
        "blocks_writes",
        block,
        "reads continue, but pours can't be settled meanwhile",
        "CREATE INDEX CONCURRENTLY with transaction=off; foreign keys: NOT VALID, then VALIDATE "
        "CONSTRAINT in a later revision"},
    HazardPolicy{
        Hazard::blocks_reads_and_writes,
        "blocks_reads_and_writes",
        block,
        "all clients are blocked, although another form takes a weaker lock",
        "use the CONCURRENTLY form in a revision with transaction=off"},
    HazardPolicy{
        Hazard::many_tables_locked,
        "many_tables_locked",
        warn,
        "the wait is short unless something else is slow; a deadlock aborts one side, and the "
        "runner tries again",
        "one table per revision"},
    HazardPolicy{
        Hazard::slow_work_under_lock,
        "slow_work_under_lock",
        block,
        "the lock is held to the end of the transaction, so everybody waits for the slow statement",
        "put the slow statement into a revision of its own"},
    HazardPolicy{
        Hazard::validate_in_same_transaction,
        "validate_in_same_transaction",
        block,
        "the strong lock of ADD CONSTRAINT is kept through the scan",
        "VALIDATE CONSTRAINT in a later revision, or in a section with transaction=off"},
    HazardPolicy{
        Hazard::fails_on_existing_rows,
        "fails_on_existing_rows",
        warn,
        "a revision that fails is rolled back completely; a rehearsal on a copy shows the failure "
        "beforehand",
        "look for offending rows and correct them in an earlier revision"},
    HazardPolicy{
        Hazard::whole_table_write,
        "whole_table_write",
        block,
        "every row stays locked until the end, and the table swells to twice its size",
        "for UPDATE and INSERT, use a batch step ('-- tapline: batch …'); run DELETE and MERGE "
        "from a separate program, a few rows at a time"},
    HazardPolicy{
        Hazard::data_loss,
        "data_loss",
        block,
        "a downgrade can't recover the data; only a backup can",
        "keep it until nobody needs it, and take a verified backup first"},
    HazardPolicy{
        Hazard::breaks_clients,
        "breaks_clients",
        block,
        "the bar's running programs fail immediately",
        "add the new object first, switch every client to it, and remove the old object in a later "
        "revision"},
    HazardPolicy{
        Hazard::relaxes_integrity,
        "relaxes_integrity",
        warn,
        "nothing fails now, but invalid rows may be stored unnoticed",
        "add the new constraint or trigger before you remove the old one"},
    HazardPolicy{
        Hazard::access_change,
        "access_change",
        warn,
        "this is often intended, but the person responsible should review it",
        "have it reviewed, and name the roles in the change"},
    HazardPolicy{
        Hazard::not_allowed_in_transaction,
        "not_allowed_in_transaction",
        block,
        "the revision can't run",
        "use a separate revision with 'transaction=off' after its section's marker"},
    HazardPolicy{
        Hazard::enum_value_used_too_early,
        "enum_value_used_too_early",
        block,
        "the revision can't run (SQLSTATE 55P04)",
        "add the value in an earlier revision"},
    HazardPolicy{
        Hazard::transaction_control,
        "transaction_control",
        block,
        "part of the revision would be committed without its version row",
        "remove it; the runner opens and ends the transaction"},
    HazardPolicy{
        Hazard::session_setting_left,
        "session_setting_left",
        warn,
        "the revisions after it run under a setting that nobody chose for them",
        "SET LOCAL, which ends with the transaction"},
    HazardPolicy{
        Hazard::guard_disabled,
        "guard_disabled",
        block,
        "without the limit, this revision can wait for a client's long query and block the whole "
        "bar meanwhile",
        "set a longer limit as the section's option: lock_timeout=5s, statement_timeout=10min"},
    HazardPolicy{
        Hazard::may_keep_invalid_index,
        "may_keep_invalid_index",
        warn,
        "the index is recorded as built, but no query uses it and it slows every write",
        "DROP INDEX CONCURRENTLY IF EXISTS before it, and no IF NOT EXISTS"},
    HazardPolicy{
        Hazard::name_truncated,
        "name_truncated",
        warn,
        "the statement runs, but a later use of the full name may refer to another object",
        "use a name of at most 63 bytes"},
    HazardPolicy{
        Hazard::settling_rules_broken,
        "settling_rules_broken",
        block,
        "no pour is settled, or the next upgrade fails",
        "correct the settling rules; `tapline-central rules show bar_0001` has an example of each "
        "section"},
    HazardPolicy{
        Hazard::breaks_function,
        "breaks_function",
        block,
        "each call fails, and with a trigger each write to its table",
        "replace the function or its trigger in the same revision"},
    HazardPolicy{
        Hazard::cannot_be_checked,
        "cannot_be_checked",
        warn,
        "no hazard is known, but a person has to review it",
        "write the statements out, or have the block reviewed"},
    HazardPolicy{
        Hazard::empty_upgrade,
        "empty_upgrade",
        warn,
        "once it is applied, SQL that is added to it never runs",
        "write its SQL, or delete the file"},
};

constexpr bool in_order() {
    for (std::size_t i = 0; i < policies.size(); ++i) {
        if (policies[i].hazard != static_cast<Hazard>(i)) {
            return false;
        }
    }
    return true;
}

static_assert(in_order(), "policies stand in the order of the enumeration");

}  // namespace

std::span<const HazardPolicy> hazard_policies() noexcept {
    return policies;
}

const HazardPolicy& policy(Hazard hazard) noexcept {
    return policies[static_cast<std::size_t>(hazard)];
}

std::string_view to_string(Hazard hazard) noexcept {
    return policy(hazard).name;
}

std::string_view to_string(Severity severity) noexcept {
    return severity == block ? "block" : "warn";
}

std::optional<Hazard> parse_hazard(std::string_view name) noexcept {
    const auto found = std::ranges::find(policies, name, &HazardPolicy::name);
    return found == policies.end() ? std::nullopt : std::optional(found->hazard);
}

}  // namespace tapline::lint
