file(GLOB journal_verbs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/journal_*.cpp)
tapline_library(tapline_agent_cli SMALL
    SOURCES bundle_parts.cpp bundle_verb.cpp check_output.cpp doctor_bench.cpp doctor_verb.cpp endpoint_command.cpp enroll_verb.cpp pour_json.cpp record_verb.cpp redact.cpp report_schedule.cpp run_verb.cpp settings_flags.cpp setup_command.cpp status_verb.cpp tar_writer.cpp whole_file.cpp ${journal_verbs} writer_sql.cpp
    LINK ZLIB::ZLIB tapline_command_line tapline_agent_service tapline_common tapline_doctor tapline_endpoint tapline_handover tapline_identity tapline_journal tapline_journal_revisions tapline_salvage tapline_sync)
