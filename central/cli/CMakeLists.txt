tapline_library(tapline_central_cli SMALL
    SOURCES accepted.cpp access.cpp backup.cpp backup_files.cpp backup_work.cpp catalog_verbs.cpp
        change_common.cpp
        change_looks.cpp change_plan.cpp change_recover.cpp change_rehearse.cpp
        change_run.cpp
        context.cpp controllers.cpp credentials.cpp controllers_forks.cpp duration.cpp
        environment.cpp typed_word.cpp fleet.cpp fleet_text.cpp gateway_run.cpp heartbeat.cpp hold.cpp
        import_alembic.cpp import_pours.cpp import_report.cpp interrupt.cpp lint.cpp private_server.cpp
        operator_name.cpp production_hints.cpp
        program.cpp quarantine.cpp recognise.cpp reconcile.cpp reconcile_output.cpp
        revision_autogenerate.cpp revision_entries.cpp revision_export.cpp
        revision_file.cpp revision_init.cpp revision_list.cpp revision_new.cpp revision_options.cpp
        revision_text.cpp revision_verbs.cpp rules.cpp serve.cpp service.cpp start_checks.cpp
        tls.cpp trial_server.cpp verify_verb.cpp version_trouble.cpp
        rekey_output.cpp rekey_verbs.cpp page_options.cpp page_verbs.cpp setup.cpp setup_questions.cpp
    LINK tapline_rekey tapline_access tapline_change tapline_compat tapline_hold tapline_central_revision tapline_catalog tapline_lint
        tapline_import tapline_draft tapline_gateway_pg tapline_settle tapline_fleet tapline_command_line
        nlohmann_json::nlohmann_json tapline_backup tapline_offline tapline_reconcile tapline_trust tapline_metrics
        tapline_page tapline_setup)
