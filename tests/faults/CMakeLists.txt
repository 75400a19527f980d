# These run thousands of times over a disk that fails. With sanitizers that takes seven times as long, so only
# ./test --long has them so.
tapline_tests(faults_tests sqlite TIMEOUT 600
    SOURCES backlog_test.cpp campaign.cpp every_operation_test.cpp faulty_disk.cpp migration_faults_test.cpp shim_vfs.cpp
        slow_card_test.cpp slow_disk.cpp take_back_faults_test.cpp user_revision_faults_test.cpp wear_test.cpp
        ${CMAKE_SOURCE_DIR}/tests/sqlite/damage.cpp ${CMAKE_SOURCE_DIR}/tests/sqlite/files.cpp
    LINK SQLite3::SQLite3 tapline_journal tapline_salvage)
# A revision to raise a journal to; the library's own set isn't linked then.
tapline_next_revisions(faults_tests j0002_glass.sql)
