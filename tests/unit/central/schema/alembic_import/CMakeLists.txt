tapline_tests(import_tests unit
    SOURCES child_test.cpp convert_test.cpp history_test.cpp rendered_test.cpp traceback_test.cpp
    LINK tapline_import)
