tapline_tests(mend_tests unit SANITIZED SOURCES sync_states_test.cpp syncer_mend_test.cpp syncer_recover_test.cpp LINK tapline_sync)
tapline_tests(sync_tests unit SANITIZED
    SOURCES ages_test.cpp restarts_test.cpp room_test.cpp service_test.cpp sync_custody_test.cpp sync_transport_test.cpp
        syncer_epoch_test.cpp syncer_raise_test.cpp syncer_test.cpp upkeep_prune_test.cpp
    LINK tapline_agent_service tapline_sync tapline_identity SQLite::SQLite3)
if(TAPLINE_CENTRAL)
    tapline_tests(net_tests unit SANITIZED
        SOURCES gateway_limits_test.cpp gateway_pace_test.cpp gateway_routes_test.cpp gateway_server_test.cpp http_stream_test.cpp identity_test.cpp
            metrics_test.cpp sync_journal_test.cpp tls_test.cpp heartbeat_test.cpp ${CMAKE_SOURCE_DIR}/central/service/heartbeat.cpp
        LINK tapline_agent_service tapline_sync tapline_gateway tapline_metrics tapline_identity tapline_trust
            SQLite::SQLite3)
endif()
