tapline_library(tapline_journal_schema
    SOURCES added_columns.cpp drift_log.cpp entry.cpp flipped.cpp known_shapes.cpp ledger.cpp rebuild.cpp
        run_section.cpp schema.cpp schema_run.cpp slice.cpp step_tables.cpp stepped.cpp adoption/adopt.cpp
        adoption/inspect.cpp adoption/raise.cpp adoption/rehearse.cpp adoption/stamp.cpp repair/altered_table.cpp
        repair/damage_check.cpp repair/omitted_pours.cpp repair/own_objects.cpp repair/restored_table.cpp
        repair/take_back.cpp sql/create_parts.cpp sql/extras.cpp sql/fence.cpp sql/schema_diff.cpp sql/shape.cpp
        sql/totals.cpp sql/writer_statements.cpp probe/write_probe.cpp repair/manual_triggers.cpp
    LINK tapline_journal_pours tapline_revision)
tapline_embed_sql(tapline_journal_schema tapline::journal::embedded_revisions ${CMAKE_SOURCE_DIR}/migrations/sqlite)
