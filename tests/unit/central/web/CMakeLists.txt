tapline_tests(page_tests unit SOURCES page_test.cpp search_input_test.cpp LINK tapline_page)
