tapline_library(tapline_test_lint SOURCES ${CMAKE_SOURCE_DIR}/tests/support/lint_cases.cpp LINK tapline_lint)
target_compile_definitions(tapline_test_lint PUBLIC TAPLINE_LINT_CASES="${CMAKE_CURRENT_SOURCE_DIR}")
tapline_tests(lint_tests unit
    SOURCES hazards_test.cpp context_test.cpp dependents_test.cpp mangled_test.cpp silence_test.cpp text_test.cpp
        advice_test.cpp type_test.cpp verb_test.cpp ../autogenerate/likeness_test.cpp ../../cli/audit_policy_test.cpp
    LINK tapline_test_lint tapline_central_cli)
target_compile_definitions(lint_tests PRIVATE TAPLINE_SOURCE="${CMAKE_SOURCE_DIR}")
