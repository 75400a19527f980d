tapline_library(tapline_journal_pours
    SOURCES ages.cpp backlog.cpp batch_builder.cpp boot_clock.cpp clock_notes.cpp clock_reading.cpp clock_tracker.cpp
        cursor.cpp evidence_tables.cpp held_copies.cpp identity.cpp oversized_rows.cpp pour_view.cpp retention.cpp
        recent_pours.cpp rows.cpp salvage_notes.cpp side_files.cpp test_pour.cpp uncharged.cpp witness.cpp writer_marks.cpp
    LINK tapline_journal_file)
