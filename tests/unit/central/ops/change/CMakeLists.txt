tapline_tests(change_tests unit
    SOURCES author_test.cpp change_effects_test.cpp event_test.cpp health_test.cpp hold_rules_test.cpp
        lock_limit_test.cpp notice_test.cpp
        plan_test.cpp record_test.cpp report_test.cpp restore_risk_test.cpp revision_copy_test.cpp withdrawn_prices_test.cpp
    LINK tapline_change)
target_compile_definitions(change_tests PRIVATE TAPLINE_OLD_RECORDS="${CMAKE_CURRENT_SOURCE_DIR}/records_0_1_0"
    TAPLINE_RELEASED_RECORDS="${CMAKE_CURRENT_BINARY_DIR}/released_records")

file(GLOB archives "${PROJECT_SOURCE_DIR}/tests/releases/*.tar.xz")
foreach(archive IN LISTS archives)
    cmake_path(GET archive FILENAME name)
    set(unpacked "${CMAKE_CURRENT_BINARY_DIR}/released_records/${name}")
    if(NOT EXISTS "${unpacked}")
        file(ARCHIVE_EXTRACT INPUT "${archive}" DESTINATION "${unpacked}")
    endif()
endforeach()
