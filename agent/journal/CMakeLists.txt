add_subdirectory(file)
add_subdirectory(pours)
add_subdirectory(schema)
add_subdirectory(revisions)
tapline_library(tapline_journal
    SOURCES check.cpp export.cpp journal.cpp reading.cpp replacement_monitor.cpp schema_guard.cpp stats.cpp
        unsent_backup.cpp
    LINK tapline_journal_revisions tapline_journal_schema)
