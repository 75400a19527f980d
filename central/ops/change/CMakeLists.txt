tapline_library(tapline_change SMALL
    SOURCES apply.cpp approve.cpp cancel.cpp gates.cpp health.cpp lock_limit.cpp long_steps.cpp matrix.cpp migrate.cpp
        money_unit.cpp notice.cpp pause.cpp phase_watch.cpp phases.cpp planning.cpp recover.cpp rehearse.cpp report.cpp
        restore_gate.cpp resume.cpp review.cpp settling_impact.cpp sql_notices.cpp stages.cpp status_text.cpp
        transfer.cpp undo.cpp watch.cpp
    LINK tapline_rollback tapline_webhook PkgConfig::MD4C)
