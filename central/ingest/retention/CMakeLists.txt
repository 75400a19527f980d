tapline_library(tapline_retention SMALL
    SOURCES archive.cpp archive_file.cpp erase.cpp erase_raw_rows.cpp period.cpp
    LINK tapline_reconcile)
