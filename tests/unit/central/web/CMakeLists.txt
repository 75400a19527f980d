tapline_tests(page_tests unit
    SOURCES base_path_test.cpp page_test.cpp search_input_test.cpp takings_view_test.cpp
    LINK tapline_page)
