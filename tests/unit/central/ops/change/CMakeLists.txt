tapline_tests(change_tests unit SOURCES health_test.cpp notice_test.cpp plan_test.cpp record_test.cpp report_test.cpp
    LINK tapline_change)
