option(TAPLINE_FUZZ "Build the libFuzzer targets; needs clang (preset fuzz)" OFF)

tapline_library(tapline_request_harness
    SOURCES request_harness.cpp
    LINK tapline_gateway tapline_settle tapline_common)

tapline_tests(fuzz_tests unit SANITIZED SOURCES replay_test.cpp LINK tapline_request_harness)
target_compile_definitions(fuzz_tests PRIVATE
    TAPLINE_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions/request")

if(TAPLINE_FUZZ)
    tapline_program(request_seeds SOURCES request_seeds.cpp LINK tapline_request_harness)
    tapline_program(request_fuzz SOURCES request_fuzz.cpp LINK tapline_request_harness)
    target_link_options(request_fuzz PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz.request COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run request 60)
    set_tests_properties(fuzz.request PROPERTIES
        LABELS fuzz TIMEOUT 300 ENVIRONMENT "TAPLINE_FUZZ_BIN=${CMAKE_BINARY_DIR}/bin")
endif()
