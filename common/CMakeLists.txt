# The hooks are chosen when linking, so that ./package can reuse every other object that ./test --long has compiled.
option(TAPLINE_TEST_HOOKS "Let TAPLINE_TEST_* variables kill, hang and slow the programs; off for packages" ON)
if(TAPLINE_TEST_HOOKS)
    tapline_library(tapline_test_hooks SOURCES system/test_hook.cpp)
else()
    tapline_library(tapline_test_hooks SOURCES system/test_hook_disabled.cpp)
endif()
tapline_library(tapline_common
    SOURCES check.cpp config.cpp config_help.cpp error.cpp hex.cpp json_text.cpp log.cpp pour.cpp problem_catalog.cpp
        row_hash.cpp sha256.cpp
        strings.cpp text.cpp net/backoff.cpp net/http_stream.cpp net/net_impl.cpp net/net_tls_impl.cpp net/pki.cpp
        system/child.cpp system/clock.cpp system/notify.cpp system/output.cpp system/secret_file.cpp system/shell.cpp
        system/files.cpp text_table.cpp wire/export_file.cpp wire/user_revisions.cpp wire/wire_answer.cpp
        wire/wire_batch.cpp wire/wire_enroll.cpp wire/wire_epoch.cpp wire/wire_findings.cpp wire/wire_hello.cpp
        wire/wire_json.cpp wire/wire_parts.cpp wire/wire_value.cpp wire/batch_parser.cpp plurals.cpp quantity.cpp
        system/fitted_stream.cpp system/terminal.cpp text_layout.cpp time_value.cpp net/url.cpp system/time_zone.cpp
    ALONE json_text.cpp net/http_stream.cpp net/net_impl.cpp net/net_tls_impl.cpp row_hash.cpp sha256.cpp
        wire/batch_parser.cpp net/url.cpp system/time_zone.cpp
    LINK
        tapline_asio tapline_log tapline_text nlohmann_json::nlohmann_json
        tapline_test_hooks tapline_toml Boost::url OpenSSL::Crypto)
if(TAPLINE_PORTABLE)
    target_sources(tapline_common PRIVATE log_impl.cpp)
    tapline_library(tapline_fmt SOURCES fmt_impl.cpp)
endif()
target_link_libraries(tapline_common PUBLIC tapline_version)
# An object, so that a program links it before all libraries.
add_library(tapline_string OBJECT string_impl.cpp)
target_include_directories(tapline_string PRIVATE ${CMAKE_SOURCE_DIR})
if(TAPLINE_HOT_OPTIONS)
    target_sources(tapline_string PRIVATE hot_templates.cpp)
    set_source_files_properties(hot_templates.cpp json_text.cpp string_impl.cpp
        PROPERTIES COMPILE_OPTIONS "${TAPLINE_HOT_OPTIONS}")
endif()
# Most tests link the library above and need no command line.
tapline_library(tapline_command_line SMALL SOURCES command_help.cpp command_line.cpp LINK tapline_common CLI11::CLI11)
add_subdirectory(revision)
