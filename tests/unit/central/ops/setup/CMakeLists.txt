tapline_tests(setup_tests unit SOURCES config_edit_test.cpp LINK tapline_setup)
