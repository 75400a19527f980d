tapline_tests(change_tests unit
    SOURCES author_test.cpp change_effects_test.cpp event_test.cpp health_test.cpp lock_limit_test.cpp notice_test.cpp
        plan_test.cpp record_test.cpp report_test.cpp restore_risk_test.cpp revision_copy_test.cpp withdrawn_prices_test.cpp
    LINK tapline_change)
target_compile_definitions(change_tests PRIVATE TAPLINE_OLD_RECORDS="${CMAKE_CURRENT_SOURCE_DIR}/records_0_1_0")
