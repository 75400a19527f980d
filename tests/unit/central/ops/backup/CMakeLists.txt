tapline_tests(backup_tests unit
    SOURCES dump_script_test.cpp recovery_test.cpp store_test.cpp
    LINK tapline_backup)
