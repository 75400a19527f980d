tapline_library(tapline_salvage
    SOURCES added.cpp btree.cpp evidence.cpp judge.cpp layout.cpp new_journal.cpp own_rows.cpp pages.cpp proof.cpp record.cpp repaired_copy.cpp report.cpp salvage.cpp scan.cpp trees.cpp
    LINK tapline_journal tapline_common)
