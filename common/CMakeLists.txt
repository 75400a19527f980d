tapline_library(tapline_common
    SOURCES
        backoff.cpp child.cpp clock.cpp config.cpp error.cpp export_file.cpp hex.cpp http_stream.cpp json_text.cpp output.cpp log.cpp net_impl.cpp notify.cpp net_tls_impl.cpp pki.cpp plain_io.cpp pour.cpp row_hash.cpp secret_file.cpp sha256.cpp shell.cpp
        strings.cpp text.cpp wire_enroll.cpp wire_epoch.cpp wire_findings.cpp
        wire_answer.cpp wire_batch.cpp wire_hello.cpp wire_json.cpp wire_parts.cpp wire_value.cpp
    ALONE http_stream.cpp net_impl.cpp net_tls_impl.cpp row_hash.cpp sha256.cpp
    LINK
        tapline_asio tapline_log tapline_text nlohmann_json::nlohmann_json
        tapline_toml OpenSSL::Crypto)
if(TAPLINE_STATIC OR TAPLINE_PORTABLE)
    target_sources(tapline_common PRIVATE log_impl.cpp)
    tapline_library(tapline_fmt SOURCES fmt_impl.cpp)
endif()
target_compile_definitions(tapline_common PUBLIC TAPLINE_VERSION="${PROJECT_VERSION}")
# Most tests link the library above and need no command line.
tapline_library(tapline_command_line SMALL SOURCES command_line.cpp LINK tapline_common CLI11::CLI11)
add_subdirectory(revision)
