tapline_tests(rekey_tests unit
    SOURCES key_usage_test.cpp rekey_test.cpp
    LINK tapline_change)
