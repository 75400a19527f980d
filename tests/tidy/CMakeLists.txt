add_test(NAME tidy.house_rules COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/house_rules.py)
set_tests_properties(tidy.house_rules PROPERTIES LABELS "tidy;after_quick" TIMEOUT 60)
add_test(NAME tidy.progress COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/progress_test.py)
set_tests_properties(tidy.progress PROPERTIES LABELS "tidy;after_quick" TIMEOUT 120)
add_test(NAME tidy.build_lock COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/build_lock_test.py)
set_tests_properties(tidy.build_lock PROPERTIES LABELS "tidy;after_quick" TIMEOUT 120)
add_test(NAME tidy.version COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/version_test.py)
set_tests_properties(tidy.version PROPERTIES LABELS "tidy;after_quick" TIMEOUT 120)
add_test(NAME tidy.lint COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint.py)
add_test(NAME tidy.lint_test COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
add_test(NAME tidy.clang_tidy_test COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/clang_tidy_test.py)
set_tests_properties(tidy.lint tidy.lint_test tidy.clang_tidy_test
    PROPERTIES LABELS "tidy;after_quick" TIMEOUT 600 RESOURCE_GROUPS halves:2)
set_tests_properties(tidy.lint PROPERTIES COST 45) # it starts early, so that the run does not end with it alone
# What it tests runs only on an idle core.
add_test(NAME tidy.idle_builder COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/idle_builder_test.py)
set_tests_properties(tidy.idle_builder PROPERTIES LABELS "tidy;after_quick" TIMEOUT 600 RUN_SERIAL ON)
if(TAPLINE_LONG)
    # A second CTest in the top directory would overwrite the log of the running one.
    add_test(NAME tidy.long_run
        COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/long_run_test.py ${CMAKE_BINARY_DIR}/tests)
    set_tests_properties(tidy.long_run PROPERTIES LABELS "tidy;after_quick" TIMEOUT 60)
endif()
