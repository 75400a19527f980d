find_package(Catch2 REQUIRED)
include(Catch)
set(without_tests --warn NoTests)
set(catch_header catch2/catch.hpp)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
    set(without_tests "") # it fails then by itself
    include_directories(BEFORE SYSTEM ${CMAKE_CURRENT_SOURCE_DIR}/support/catch2_3)
    set(catch_header catch2/catch_all.hpp)
endif()
# Catch2's macros use __COUNTER__, which isn't standard yet.
target_compile_options(Catch2::Catch2 INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>)
tapline_precompile(tests ${tapline_product_headers} ${catch_header})

option(TAPLINE_SCRIPT_TESTS "Also give CTest the scripts and the linters, which expect what ./test sets up" OFF)
option(TAPLINE_LONG "Campaigns at full length" OFF)
set(TAPLINE_E2E_BIN "${CMAKE_BINARY_DIR}/bin" CACHE PATH "Where the programs are that the end-to-end tests run")

# Which programs of tests this tree runs. Those of coroutines, parsers, file formats and the SQLite file are marked
# SANITIZED, and CI runs them again with sanitizers (preset asan).
set(TAPLINE_TEST_SET all CACHE STRING "Programs of tests to run: all, sanitized or plain")
set_property(CACHE TAPLINE_TEST_SET PROPERTY STRINGS all sanitized plain)

# RESOURCE_GROUPS says how many halves of a core a test keeps busy, and ./test tells CTest how many there are. Most of
# the end-to-end tests wait, so they ask for none. What takes long has a COST and begins first. Many tests of the suites
# unit and sqlite wait for a lock or a slow disk, so each gets a whole core only with the long run's data or under qemu.
set(case_halves 1)
if(TAPLINE_LONG OR CMAKE_CROSSCOMPILING)
    set(case_halves 2)
endif()

# What SKIP_UNLESS prints (support/skip.hpp).
set(skip_line "skipped: needs ")

# What a build for another machine runs of the tests (./test --suite cross).
add_custom_target(unit_tests)

# tapline_test_program(<name> [SANITIZED] LABEL <suite> SOURCES ... LINK ...): a Catch2 program. Sets <name>_wanted:
# whether this tree runs it. Those are listed in wanted_tests.txt, for ./test.
function(tapline_test_program name)
    cmake_parse_arguments(ARG "SANITIZED" "LABEL" "" ${ARGN})
    tapline_program(${name} ${ARG_UNPARSED_ARGUMENTS})
    target_link_libraries(${name} PRIVATE tapline_string Catch2::Catch2WithMain)
    # The program that is tested keeps its flags; the tests themselves needn't be fast.
    target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:-Og>)
    set(kind plain)
    if(ARG_SANITIZED)
        set(kind sanitized)
    endif()
    set(wanted OFF)
    if(TAPLINE_TEST_SET STREQUAL all OR TAPLINE_TEST_SET STREQUAL kind)
        set(wanted ON)
        set_property(GLOBAL APPEND_STRING PROPERTY tapline_wanted_tests "${name} ${ARG_LABEL}\n")
    endif()
    set(${name}_wanted ${wanted} PARENT_SCOPE)
endfunction()

# tapline_tests(<name> <label> [SANITIZED] SOURCES ... LINK ...): a Catch2 program whose cases are CTest tests. Of
# the many short ones of the label unit each source file is one: a start takes longer than most cases.
function(tapline_tests name label)
    cmake_parse_arguments(ARG "SANITIZED" "TIMEOUT" "SOURCES;LINK" ${ARGN})
    if(NOT ARG_TIMEOUT)
        set(ARG_TIMEOUT 120)
    endif()
    if(TAPLINE_LONG OR CMAKE_CROSSCOMPILING)
        math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 12")
    endif()
    set(kind "")
    if(ARG_SANITIZED)
        set(kind SANITIZED)
    endif()
    tapline_test_program(${name} ${kind} LABEL ${label} SOURCES ${ARG_SOURCES} LINK ${ARG_LINK})
    if(label STREQUAL unit)
        add_dependencies(unit_tests ${name})
    endif()
    if(NOT ${name}_wanted)
        return()
    endif()
    if(NOT label STREQUAL unit)
        catch_discover_tests(${name} TEST_PREFIX "${label}.")
        # Given to catch_discover_tests, a list of labels would fall apart.
        set(properties "LABELS \"${label};${name}\" TIMEOUT ${ARG_TIMEOUT} RESOURCE_GROUPS halves:${case_halves}")
        string(APPEND properties " SKIP_REGULAR_EXPRESSION \"${skip_line}\"")
        if(TAPLINE_LONG)
            string(APPEND properties " ENVIRONMENT TAPLINE_LONG=1")
        endif()
        set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}_properties.cmake)
        file(CONFIGURE OUTPUT ${file} @ONLY CONTENT
            "if(${name}_TESTS)\n    set_tests_properties(\${${name}_TESTS} PROPERTIES ${properties})\nendif()\n")
        set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${file})
        return()
    endif()
    foreach(source IN LISTS ARG_SOURCES)
        file(STRINGS ${source} cases REGEX "TEST_CASE")
        if(cases)
            get_filename_component(stem ${source} NAME_WE)
            add_test(NAME ${label}.${name}.${stem} COMMAND ${name} -\# "[#${stem}]" ${without_tests})
            set_tests_properties(${label}.${name}.${stem} PROPERTIES
                LABELS "${label};${name}" TIMEOUT ${ARG_TIMEOUT} RESOURCE_GROUPS halves:${case_halves})
            if(TAPLINE_LONG)
                set_tests_properties(${label}.${name}.${stem} PROPERTIES ENVIRONMENT TAPLINE_LONG=1)
            endif()
        endif()
    endforeach()
endfunction()

# tapline_pg_tests(<name> SOURCES ... FILES ... LINK ...): a program over a real PostgreSQL. One CTest test for each of
# FILES: every run of the program starts a cluster, which is too dear to do for every case.
function(tapline_pg_tests name)
    cmake_parse_arguments(ARG "" "" "SOURCES;FILES;LINK" ${ARGN})
    tapline_test_program(${name} LABEL pg SOURCES ${ARG_SOURCES} ${ARG_FILES} LINK tapline_test_pg ${ARG_LINK})
    if(NOT ${name}_wanted)
        return()
    endif()
    foreach(source IN LISTS ARG_FILES)
        get_filename_component(stem ${source} NAME_WE)
        set(tests pg.${stem})
        set(cases "[#${stem}]")
        file(STRINGS ${source} may_skip REGEX "may_skip" LIMIT_COUNT 1)
        if(may_skip)
            list(APPEND tests pg.${stem}.may_skip)
            add_test(NAME pg.${stem}.may_skip COMMAND ${name} --filenames-as-tags "${cases}[may_skip]")
            set_tests_properties(pg.${stem}.may_skip PROPERTIES SKIP_REGULAR_EXPRESSION "${skip_line}")
            string(APPEND cases "~[may_skip]")
        endif()
        add_test(NAME pg.${stem} COMMAND ${name} --filenames-as-tags "${cases}")
        set_tests_properties(${tests} PROPERTIES LABELS "pg;${name}" TIMEOUT 600 RESOURCE_GROUPS halves:2 COST 5)
        if(TAPLINE_LONG)
            set_tests_properties(${tests} PROPERTIES TIMEOUT 3600 ENVIRONMENT TAPLINE_LONG=1)
        endif()
    endforeach()
endfunction()

foreach(folder IN ITEMS unit/common unit/common/revision unit/agent/doctor unit/agent/endpoint unit/agent/handover
        unit/agent/sync sqlite journal_next faults)
    add_subdirectory(${folder})
endforeach()
if(TAPLINE_CENTRAL)
    foreach(folder IN ITEMS ingest/fleet ingest/gateway ingest/reconcile ingest/settle schema/alembic_import
            schema/catalog schema/lint schema/rekey ops/backup ops/change ops/deploy ops/alerts ops/health ops/rebuild
            ops/setup web)
        add_subdirectory(unit/central/${folder})
    endforeach()
    foreach(folder IN ITEMS pg pg/ingest pg/schema/autogenerate pg/schema/catalog sim fuzz)
        add_subdirectory(${folder})
    endforeach()
    # These run programs and scripts, and are there once: not in the second tree.
    if(TAPLINE_SCRIPT_TESTS AND NOT TAPLINE_TEST_SET STREQUAL sanitized)
        foreach(folder IN ITEMS e2e packages pi tidy)
            add_subdirectory(${folder})
        endforeach()
    endif()
endif()
get_property(wanted_tests GLOBAL PROPERTY tapline_wanted_tests)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/wanted_tests.txt CONTENT "${wanted_tests}" @ONLY)
