tapline_tests(doctor_tests unit
    SOURCES card_words_test.cpp child_test.cpp group_test.cpp look_test.cpp mount_test.cpp problems_test.cpp
        redact_test.cpp report_trigger_test.cpp tap_health_test.cpp tap_program_test.cpp tar_test.cpp
        writer_sqlite_test.cpp
    LINK tapline_agent_cli tapline_doctor tapline_agent_service)
if(TAPLINE_STATIC)
    target_compile_definitions(doctor_tests PRIVATE TAPLINE_STATIC)
endif()
