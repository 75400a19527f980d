tapline_library(tapline_own_table
    SOURCES connect.cpp copier.cpp expression.cpp follower.cpp location.cpp move.cpp old_records.cpp preview.cpp
        records.cpp snapshot.cpp source.cpp source_problem.cpp table_query.cpp verdict.cpp
    LINK tapline_journal tapline_common)
