tapline_tests(net_tests unit SANITIZED
    SOURCES gateway_limits_test.cpp gateway_pace_test.cpp gateway_routes_test.cpp gateway_server_test.cpp
        http_stream_test.cpp identity_test.cpp ../../metrics/metrics_test.cpp sync_journal_test.cpp tls_test.cpp
        handshake_log_test.cpp ../../service/heartbeat_test.cpp ${CMAKE_SOURCE_DIR}/central/service/heartbeat.cpp
        rotation_test.cpp heartbeat_grouper_test.cpp
    LINK tapline_agent_service tapline_sync tapline_gateway tapline_metrics tapline_identity tapline_trust
        SQLite3::SQLite3)
