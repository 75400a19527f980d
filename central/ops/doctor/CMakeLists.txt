tapline_library(tapline_central_doctor SMALL
    SOURCES database_checks.cpp doctor.cpp machine_checks.cpp record_checks.cpp report.cpp
        background.cpp backup_audit.cpp nightly.cpp postgres_checks.cpp
    LINK tapline_backup tapline_change_plan tapline_health tapline_migration tapline_reconcile tapline_webhook)
