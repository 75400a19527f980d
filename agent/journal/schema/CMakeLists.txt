tapline_library(tapline_journal_schema
    SOURCES added_columns.cpp adopt.cpp create_parts.cpp damage_check.cpp
        entry.cpp extras.cpp fence.cpp flipped.cpp inspect.cpp known_shapes.cpp ledger.cpp own_objects.cpp
        raise.cpp rebuild.cpp rehearse.cpp run_section.cpp schema.cpp schema_diff.cpp schema_run.cpp shape.cpp slice.cpp
        stamp.cpp step_tables.cpp stepped.cpp totals.cpp writer_statements.cpp
        altered_table.cpp drift_log.cpp omitted_pours.cpp restored_table.cpp take_back.cpp
    LINK tapline_journal_pours tapline_revision)
tapline_embed_sql(tapline_journal_schema tapline::journal::embedded_revisions ${CMAKE_SOURCE_DIR}/migrations/sqlite)
