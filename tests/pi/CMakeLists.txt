# The shipped packages on an emulated Raspberry Pi: ./test --long only, which makes the packages first.
if(TAPLINE_LONG)
    set(environment PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/support PYTHONUNBUFFERED=1 TAPLINE_LONG=1
        TAPLINE_BIN=${TAPLINE_E2E_BIN})
    set(scenarios Pouring Changes Image Armhf)
    set(costs 4 3 2 1)
    foreach(scenario cost IN ZIP_LISTS scenarios costs)
        add_test(NAME pi.${scenario} COMMAND ${TAPLINE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/scenarios.py ${scenario})
        set_tests_properties(pi.${scenario} PROPERTIES
            LABELS pi TIMEOUT 2700 RESOURCE_GROUPS halves:2 COST ${cost} ENVIRONMENT "${environment}")
    endforeach()
endif()
