file(GLOB journal_verbs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/journal/*.cpp)
tapline_library(tapline_agent_cli SMALL
    SOURCES endpoint_command.cpp enroll_verb.cpp run_verb.cpp setup_command.cpp
        diagnostics/bundle_parts.cpp diagnostics/bundle_verb.cpp diagnostics/doctor_bench.cpp
        diagnostics/doctor_verb.cpp diagnostics/history_verb.cpp diagnostics/record_verb.cpp diagnostics/redact.cpp
        diagnostics/report_schedule.cpp diagnostics/report_trigger.cpp
        diagnostics/status_verb.cpp diagnostics/tar_writer.cpp support/check_output.cpp support/pour_json.cpp
        support/settings_flags.cpp support/whole_file.cpp support/writer_sql.cpp
        support/journal_output.cpp ${journal_verbs}
    LINK ZLIB::ZLIB tapline_command_line tapline_agent_service tapline_common tapline_doctor tapline_endpoint tapline_handover tapline_identity tapline_journal tapline_journal_revisions tapline_salvage tapline_sync tapline_own_table)
