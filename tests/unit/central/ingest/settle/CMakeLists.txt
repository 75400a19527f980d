tapline_tests(settle_tests unit
    SOURCES ../../db/compat_verdict_test.cpp ../../db/rules_test.cpp ../../db/rules_spelling_test.cpp
        ../../db/history_sources_test.cpp ../../db/newer_tree_test.cpp
        ../../db/sql_analysis_test.cpp evidence_test.cpp grouping_test.cpp journal_shapes_test.cpp
        settle_decide_test.cpp settle_ladder_test.cpp settle_position_test.cpp settle_time_test.cpp
        column_value_test.cpp
    LINK tapline_settle)
target_compile_definitions(settle_tests PRIVATE
    TAPLINE_TREES_OF_18="${CMAKE_SOURCE_DIR}/tests/unit/central/db/trees_of_18.json")
