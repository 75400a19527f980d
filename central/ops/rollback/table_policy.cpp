#include "central/ops/rollback/table_policy.hpp"

namespace tapline::change {

namespace {

constexpr TablePolicy reported(const char* table, OnRestore action, LossPolicy loss) {
    return {.table = table, .action = action, .loss = loss};
}

constexpr std::string_view unless_resending = "t.journal_id <> ALL ($1::uuid[])";

// A row's time is the start of its transaction, which is a little before that of its step.
constexpr std::string_view stored_outside_steps_sql = R"sql(
NOT EXISTS (SELECT FROM tapline.revision_log WHERE action = 'upgrade' AND revision_id = ANY ($1::text[])
    AND added_at BETWEEN finished_at - duration_ms * interval '1 ms' - interval '1 minute' AND finished_at)
)sql";

constexpr TablePolicy all_table_policies[] = {
    // These describe the schema, which goes back.
    {"tapline.alembic_version", OnRestore::keep_backup},
    {"tapline.revision_log", OnRestore::keep_backup},
    {"tapline.revision_progress", OnRestore::keep_backup},
    {"tapline.wire_window", OnRestore::keep_backup},
    {"tapline.journal_revision", OnRestore::keep_backup},
    {"tapline.journal_minimum", OnRestore::keep_backup},
    {"tapline.user_journal_minimum", OnRestore::keep_backup},
    reported(
        "tapline.settling_rules",
        OnRestore::keep_backup,
        {.name = "rules",
         .key = "name",
         .made_at = "added_at",
         .description = "'stored the settling rules ' || name",
         .who = "NULL",
         .filter = stored_outside_steps_sql,
         .is_setting = true}
    ),
    // `check` reports a difference again if the restored schema still has it.
    {"tapline.accepted_difference", OnRestore::keep_backup},

    // Later backups and holds belong to the database that is replaced.
    {"tapline.backup", OnRestore::keep_backup},
    {"tapline.backup_cursor", OnRestore::keep_backup},
    {"tapline.hold", OnRestore::keep_backup},

    // Raising an old backup makes a new key, and the devices hold evidence under the live one.
    {"tapline.evidence_key", OnRestore::replace},

    // `serve` writes these again.
    {"tapline.sample", OnRestore::keep_backup},
    {"tapline.alert_check", OnRestore::keep_backup},
    {"tapline.change_copy", OnRestore::keep_backup},

    // Access that was withdrawn must not come back.
    {"tapline.maintainer", OnRestore::with_grants},
    {"tapline.granted_role", OnRestore::with_grants},
    {"tapline.page_account", OnRestore::replace},
    {"tapline.page_session", OnRestore::clear},
    {"tapline.page_event", OnRestore::replace},

    // A restore changes nothing on the devices and servers.
    {"tapline.setting", OnRestore::replace, "t.key = 'announced_address' OR t.key LIKE 'backup.%'"},
    {"tapline.bar", OnRestore::merge},
    {"tapline.keg", OnRestore::replace},
    {.table = "tapline.controller",
     .action = OnRestore::merge,
     .columns = "status status_reason status_by status_at bar"},
    {"tapline.controller_tap", OnRestore::replace},
    {"tapline.controller_event", OnRestore::replace},
    {"tapline.certificate", OnRestore::replace},
    {"tapline.enrollment", OnRestore::replace},
    {"tapline.served_trust", OnRestore::replace},
    {"tapline.device_trust", OnRestore::replace},
    {"tapline.image_token", OnRestore::replace},
    {"tapline.image_token_use", OnRestore::replace},
    {"tapline.former_bar", OnRestore::replace},
    {"tapline.former_controller", OnRestore::replace},
    {"tapline.central", OnRestore::replace},
    {"tapline.history_watch", OnRestore::replace},
    {"tapline.lapse", OnRestore::replace},
    {"tapline.decision", OnRestore::replace},
    {"tapline.restore_watch", OnRestore::clear},
    {"tapline.check_result", OnRestore::replace},
    {"tapline.value_problem", OnRestore::replace},
    {"tapline.alert", OnRestore::replace},
    {"tapline.alert_outbox", OnRestore::replace},
    {"tapline.user_revision", OnRestore::replace},
    {"tapline.rollout", OnRestore::replace},
    {"tapline.rollout_event", OnRestore::replace},
    {"tapline.journal_report", OnRestore::replace},

    // A journal's position moves only with its pours.
    {"tapline.journal", OnRestore::replace, unless_resending},
    {"tapline.cursor", OnRestore::replace, unless_resending},
    {"tapline.epoch_grant", OnRestore::replace, unless_resending},
    {"tapline.journal_side", OnRestore::replace, unless_resending},
    {"tapline.quarantine", OnRestore::replace, unless_resending},
    {"tapline.quarantine_decision", OnRestore::replace, unless_resending},
    {"tapline.release", OnRestore::replace, unless_resending},

    // Cards come first, because a new card ends the erasure of its guest.
    {"tapline.card_guest_history", OnRestore::history},
    {"tapline.balance_change", OnRestore::history},
    {"tapline.price_history", OnRestore::history},
    {"tapline.tap_keg_history", OnRestore::history},
    {"tapline.flag_seen", OnRestore::history},
    {"tapline.flag_watermark", OnRestore::replace},

    {"tapline.receipt", OnRestore::with_pours},
    {"tapline.pour_value", OnRestore::with_pours},
    {"tapline.gap", OnRestore::with_pours},
    {"tapline.gap_journal", OnRestore::with_pours},
    reported(
        "tapline.correction",
        OnRestore::with_pours,
        {.name = "corrections",
         .key = "journal_id, epoch, seq, number",
         .made_at = "created_at",
         .description = "format('%s of pour %s to %s ml for %s, guest %s, keg %s (%s)', kind, "
                        "pour_id, new_volume_ml, new_amount, new_guest_id, new_keg_id, reason)",
         .pour_id = "pour_id"}
    ),
    reported(
        "tapline.write_off",
        OnRestore::with_pours,
        {.name = "write-offs",
         .key = "journal_id, encode(row_hash, 'hex')",
         .made_at = "written_off_at",
         .description = "format('write-off of %s ml from keg %s (%s)', volume_ml, coalesce(keg_id, "
                        "'none'), reason)"}
    ),

    // These decisions were about the books as they were. Each is followed by its details.
    reported(
        "tapline.accepted_balance",
        OnRestore::keep_backup,
        {.name = "accepted-balances",
         .key = "subject, subject_id",
         .made_at = "accepted_at",
         .description =
             "format('accepted a difference of %s %s (%s)', subject, subject_id, reason)"}
    ),
    reported(
        "tapline.accepted_pour",
        OnRestore::keep_backup,
        {.name = "accepted-pours",
         .key = "journal_id, epoch, seq, code",
         .made_at = "accepted_at",
         .description =
             "format('accepted %s of journal %s, seq %s (%s)', code, journal_id, seq, reason)"}
    ),
    reported(
        "tapline.period",
        OnRestore::keep_backup,
        {.name = "periods",
         .key = "period_id",
         .made_at = "closed_at",
         .description = "format('closed the period before %s (%s)', ends_at, reason)"}
    ),
    {"tapline.period_balance", OnRestore::keep_backup},
    {"tapline.period_journal", OnRestore::keep_backup},
    reported(
        "tapline.archive_file",
        OnRestore::keep_backup,
        {.name = "archives",
         .key = "file_id, row_count",
         .made_at = "created_at",
         .description = "format('archived %s rows into %s', row_count, path)",
         .alters_receipts = true}
    ),
    {"tapline.archived_block", OnRestore::keep_backup},
    {"tapline.archived_takings", OnRestore::keep_backup},
    reported(
        "tapline.erasure",
        OnRestore::keep_backup,
        {.name = "erasures",
         .key = "erasure_id",
         .made_at = "erased_at",
         .description = "format('erased a guest (%s)', reason)",
         .alters_receipts = true}
    ),
    {"tapline.erased_card", OnRestore::keep_backup},
    {"tapline.erased_pour", OnRestore::keep_backup},
};

constexpr FeatureLoss all_feature_losses[] = {
    {"bars", "tapline.bar", "time_zone IS NOT NULL"},
    {"rollouts", "tapline.rollout_event"},
    {"added-values", "tapline.pour_value"},
    {"kegs", "tapline.keg"},
    {"bar-moves", "tapline.former_bar"},
    {"day-starts", "tapline.bar", "day_start_minute IS NOT NULL"},
    {"page", "tapline.page_account"},
    // Refused strangers don't count, because anybody could block a rollback that way.
    {"page", "tapline.page_event", "who <> ''"},
};

}  // namespace

std::span<const TablePolicy> table_policies() {
    return all_table_policies;
}

std::span<const FeatureLoss> feature_losses() {
    return all_feature_losses;
}

}  // namespace tapline::change
