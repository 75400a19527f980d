tapline_library(tapline_doctor SMALL
    SOURCES agent_problems.cpp authorisation_check.cpp card_bench.cpp card_checks.cpp card_words.cpp central_checks.cpp
        clock_checks.cpp
        device_status.cpp doctor.cpp group.cpp identity_checks.cpp journal_checks.cpp journal_mode.cpp
        journal_status.cpp local_endpoint.cpp lock_checks.cpp look.cpp machine_checks.cpp memory_checks.cpp
        network_checks.cpp no_backend.cpp
        old_loop_checks.cpp problems.cpp removed.cpp second_sender.cpp service_checks.cpp
        serving_checks.cpp storage_checks.cpp stray_checks.cpp tap_health.cpp tap_phase.cpp tap_program.cpp
        unit_state.cpp wal_checks.cpp writer_checks.cpp writer_sqlite.cpp
    LINK tapline_agent_service tapline_endpoint tapline_identity tapline_sync tapline_journal tapline_common)
