# tapline_tidy_test(<name> <script> [ARGUMENTS ...] PROPERTIES ...). ./test selects one by its script's name.
function(tapline_tidy_test name script)
    cmake_parse_arguments(ARG "" "" "ARGUMENTS;PROPERTIES" ${ARGN})
    add_test(NAME tidy.${name} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARG_ARGUMENTS})
    set_tests_properties(tidy.${name} PROPERTIES LABELS "tidy;after_quick;${script}" ${ARG_PROPERTIES})
endfunction()

set(busy TIMEOUT 600 RESOURCE_GROUPS halves:2)
tapline_tidy_test(house_rules house_rules.py PROPERTIES TIMEOUT 60)
# It starts early, so that the run does not end with it alone.
tapline_tidy_test(lint lint.py PROPERTIES ${busy} COST 45)
foreach(name IN ITEMS build_lock ci version)
    tapline_tidy_test(${name} ${name}_test.py PROPERTIES TIMEOUT 120)
endforeach()
foreach(name IN ITEMS clang_tidy_test compile_alone_test lint_test pytest_test source_build_test)
    tapline_tidy_test(${name} ${name}.py PROPERTIES ${busy})
endforeach()
# What it tests runs only on an idle core.
tapline_tidy_test(idle_builder idle_builder_test.py PROPERTIES TIMEOUT 600 RUN_SERIAL ON)
if(TAPLINE_LONG)
    # A second CTest in the top directory would overwrite the log of the running one.
    tapline_tidy_test(long_run long_run_test.py ARGUMENTS ${CMAKE_BINARY_DIR}/tests PROPERTIES TIMEOUT 60)
endif()
