tapline_tests(backup_tests unit SOURCES store_test.cpp LINK tapline_backup)
