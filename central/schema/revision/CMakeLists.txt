tapline_library(tapline_central_revision
    SOURCES alone.cpp alone_run.cpp batch_run.cpp blockers.cpp cluster_wide.cpp execute.cpp fleet_gate.cpp half_done.cpp
        exclusion_guard.cpp ledger.cpp ledger_files.cpp lock_retry.cpp new_objects.cpp notices.cpp own_tables.cpp row_guard.cpp
        rules_table.cpp scratch_run.cpp script.cpp step.cpp step_pieces.cpp user_sql.cpp utc_mode.cpp version_state.cpp
        lineages/destination.cpp lineages/journal_lineage.cpp lineages/lineage_set.cpp lineages/plan_set.cpp
        lineages/revision_file.cpp lineages/selection.cpp
        lineages/journal_merge.cpp
    LINK tapline_revision tapline_access tapline_compat tapline_pg nlohmann_json::nlohmann_json tapline_sql)
tapline_embed_sql(tapline_central_revision tapline::revision::embedded_app
    ${CMAKE_SOURCE_DIR}/migrations/postgres/app)
tapline_embed_sql(tapline_central_revision tapline::revision::embedded_tapline
    ${CMAKE_SOURCE_DIR}/migrations/postgres/tapline)
tapline_embed_sql(tapline_central_revision tapline::revision::embedded_recording
    ${CMAKE_SOURCE_DIR}/migrations/postgres/recording)
tapline_embed_sql(tapline_central_revision tapline::revision::embedded_start
    ${CMAKE_SOURCE_DIR}/migrations/postgres/start)
