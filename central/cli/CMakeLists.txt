tapline_library(tapline_central_cli SMALL
    SOURCES alerts.cpp db/access.cpp db/environment.cpp db/rules.cpp doctor.cpp ingest/bars.cpp ingest/kegs.cpp
        ingest/change_charges.cpp ingest/controllers.cpp ingest/controllers_forks.cpp ingest/fleet.cpp ingest/hold.cpp
        ingest/import_pours.cpp ingest/pours.cpp ingest/pours_json.cpp ingest/pours_text.cpp ingest/problems_output.cpp
        ops/gap.cpp ingest/gap_answers.cpp ingest/gap_losses.cpp ingest/gap_output.cpp ingest/lost_entries.cpp
        ingest/quarantine.cpp ingest/quarantine_output.cpp ingest/reconcile.cpp ingest/reconcile_output.cpp
        ingest/retention.cpp ingest/rollout.cpp ingest/rollout_output.cpp ingest/takings.cpp ingest/tls.cpp
        ingest/tls_guards.cpp ops/backup.cpp ops/backup_files.cpp ops/backup_offsite.cpp ops/backup_sources.cpp
        ops/backup_remove.cpp schema/baseline.cpp ingest/device_details.cpp status.cpp support/project.cpp
        ops/backup_work.cpp ops/change_apply.cpp ops/change_common.cpp ops/change_looks.cpp ops/change_plan.cpp
        ops/change_recover.cpp ops/change_rehearse.cpp ops/change_run.cpp ops/change_sync.cpp ops/change_transfer.cpp
        ops/rebuild.cpp ops/setup.cpp ops/setup_questions.cpp audit_policy.cpp command_audit.cpp jobs.cpp program.cpp
        schema/accepted.cpp schema/draft_report.cpp
        schema/catalog_verbs.cpp schema/import_alembic.cpp schema/import_report.cpp schema/lint.cpp schema/recognise.cpp
        schema/rekey_in_place.cpp schema/rekey_output.cpp schema/rekey_commands.cpp schema/revision_entries.cpp
        schema/revision_export.cpp schema/revision_init.cpp schema/revision_list.cpp schema/revision_new.cpp
        schema/revision_text.cpp schema/revision_verbs.cpp schema/verify_verb.cpp serve.cpp support/confirm.cpp
        support/context.cpp support/credentials.cpp support/fleet_text.cpp support/interrupt.cpp
        support/journal_check.cpp support/operator_name.cpp support/production_hints.cpp support/revision_options.cpp
        support/typed_word.cpp web/page_options.cpp web/page_verbs.cpp ops/uninstall.cpp support/doctor_scope.cpp
        schema/revision_column.cpp
        ops/deploy.cpp support/password_input.cpp support/pending_journals.cpp ops/setup_options.cpp
        support/page_words.cpp support/read_settings.cpp settings.cpp check_settings.cpp
    LINK tapline_rebuild tapline_central_doctor tapline_central_service tapline_change tapline_import tapline_draft tapline_reconcile tapline_setup
        tapline_deploy tapline_migration tapline_pours tapline_retention tapline_rollout tapline_command_line)
