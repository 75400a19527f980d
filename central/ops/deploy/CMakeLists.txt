tapline_library(tapline_deploy SMALL
    SOURCES alembic.cpp deployment.cpp fleet.cpp gates.cpp own_upgrade.cpp recorded_files.cpp review.cpp run.cpp
        run_undo.cpp settling.cpp stages.cpp steps.cpp store.cpp undo.cpp
    LINK tapline_change tapline_health tapline_migration tapline_preflight tapline_rollout)
