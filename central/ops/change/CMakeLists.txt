tapline_library(tapline_change SMALL
    SOURCES apply.cpp approve.cpp cancel.cpp gates.cpp migrate.cpp pause.cpp planning.cpp recover.cpp rehearse.cpp
        report.cpp restore_gate.cpp resume.cpp review.cpp stages.cpp status_text.cpp transfer.cpp trial.cpp undo.cpp
        impact/lock_limit.cpp impact/long_steps.cpp impact/money_unit.cpp impact/settling_impact.cpp
        kinds/phase_watch.cpp kinds/phases.cpp monitoring/health.cpp monitoring/matrix.cpp monitoring/watch.cpp
        notices/notice.cpp notices/sql_notices.cpp
        impact/unplanned_drops.cpp kinds/key_conversion.cpp kinds/plain_change.cpp
        correction.cpp impact/restore_risk.cpp monitoring/faults.cpp restore_proof.cpp
    LINK tapline_rollback tapline_webhook PkgConfig::MD4C)
