tapline_library(tapline_journal_revisions
    SOURCES batch_step.cpp chain_checks.cpp column_values.cpp migrate.cpp rehearsal_copy.cpp revision_log.cpp runner.cpp
        probe_input.cpp sandbox.cpp schema_checks.cpp shadow.cpp statement_info.cpp statements.cpp verify.cpp
        silent_drops.cpp
    LINK tapline_journal_schema)
