tapline_tests(rekey_tests unit SOURCES rekey_test.cpp LINK tapline_change)
