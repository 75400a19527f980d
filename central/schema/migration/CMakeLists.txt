tapline_library(tapline_migration SMALL
    SOURCES version_mismatch.cpp scope.cpp migrate.cpp stamp.cpp drift.cpp verify.cpp init.cpp
        column_revisions.cpp own_schema.cpp
    LINK tapline_preflight)
