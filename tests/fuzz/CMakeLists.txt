tapline_library(tapline_request_harness
    SOURCES request_harness.cpp
    LINK tapline_gateway tapline_settle tapline_common)

tapline_tests(fuzz_tests unit SANITIZED SOURCES replay_test.cpp LINK tapline_request_harness)
target_compile_definitions(fuzz_tests PRIVATE
    TAPLINE_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions/request")

# The export reader is listed here because its library would bring most of central into the sanitized builds.
tapline_library(tapline_format_harness
    SOURCES export_format.cpp formats.cpp journal_formats.cpp sample_journal.cpp sql_formats.cpp
        ../sqlite/files.cpp ../../central/ingest/offline/export_reader.cpp
    LINK tapline_salvage tapline_settle SQLite3::SQLite3 ZLIB::ZLIB)

tapline_tests(format_fuzz_tests sqlite SANITIZED SOURCES format_replay_test.cpp LINK tapline_format_harness)
target_compile_definitions(format_fuzz_tests PRIVATE TAPLINE_REGRESSIONS="${CMAKE_CURRENT_SOURCE_DIR}/regressions")

if(TAPLINE_FUZZ)
    tapline_program(request_seeds SOURCES request_seeds.cpp LINK tapline_request_harness)
    tapline_program(request_fuzz SOURCES request_fuzz.cpp LINK tapline_request_harness)
    target_link_options(request_fuzz PRIVATE -fsanitize=fuzzer)
    tapline_program(format_fuzz SOURCES format_fuzz.cpp LINK tapline_format_harness)
    target_link_options(format_fuzz PRIVATE -fsanitize=fuzzer)
    foreach(target IN ITEMS request pages wal export revision rules)
        add_test(NAME fuzz.${target} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${target} 60)
        set_tests_properties(fuzz.${target} PROPERTIES
            LABELS fuzz TIMEOUT 300 RESOURCE_GROUPS halves:2 ENVIRONMENT "TAPLINE_FUZZ_BIN=${CMAKE_BINARY_DIR}/bin")
    endforeach()
endif()
