tapline_tests(rebuild_tests unit SOURCES rebuild_test.cpp LINK tapline_rebuild)
