tapline_tests(sqlite_tests sqlite SANITIZED TIMEOUT 300
    SOURCES added_columns_test.cpp adopt_test.cpp write_deferral_test.cpp damage.cpp epoch_test.cpp files.cpp guard_test.cpp guards_of_test.cpp guards_test.cpp journal_test.cpp lineage_test.cpp owner_test.cpp
        rebuild_test.cpp recovery_test.cpp rehearse_test.cpp refusal_test.cpp replaced_test.cpp reserve_test.cpp retention_test.cpp schema_diff_test.cpp steps_hostile_test.cpp steps_test.cpp writer_marks_test.cpp writer_test.cpp
    LINK tapline_journal SQLite3::SQLite3)
target_compile_definitions(sqlite_tests PRIVATE
    TAPLINE_FROZEN_DIGESTS="${CMAKE_CURRENT_SOURCE_DIR}/frozen_digests.txt")
tapline_tests(salvage_tests sqlite SANITIZED TIMEOUT 300
    SOURCES damage.cpp damage_check_test.cpp evidence_test.cpp files.cpp flipped_test.cpp last_stop_test.cpp orphaned_wal_test.cpp salvage_added_test.cpp salvage_again_test.cpp salvage_checks.cpp salvage_cut_test.cpp salvage_frames_test.cpp salvage_race_test.cpp salvage_random_test.cpp salvage_test.cpp take_back_test.cpp unreadable_schema_test.cpp
    LINK tapline_salvage tapline_journal tapline_own_table SQLite3::SQLite3)
tapline_tests(user_revision_tests sqlite TIMEOUT 300
    SOURCES files.cpp user_revision_sandbox_test.cpp user_revision_steps_test.cpp user_revision_test.cpp
    LINK tapline_journal SQLite3::SQLite3)
tapline_tests(own_table_tests sqlite SANITIZED TIMEOUT 300
    SOURCES files.cpp own_table_connect_test.cpp own_table_rows_test.cpp
    LINK tapline_own_table SQLite3::SQLite3)
