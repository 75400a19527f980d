tapline_library(tapline_gateway
    SOURCES attempts.cpp handshake_log.cpp heartbeat_grouper.cpp pace.cpp problem.cpp route_names.cpp routes.cpp
        server.cpp server_answer.cpp server_rules.cpp server_session.cpp server_tls.cpp turnstile.cpp
    LINK tapline_fleet_problems tapline_common OpenSSL::SSL)

# Apart, so that the gateway itself needs no PostgreSQL: its tests run it over a backend of their own.
tapline_library(tapline_gateway_pg
    SOURCES pg_backend.cpp readiness.cpp
    LINK tapline_gateway tapline_settle tapline_fleet tapline_rollout tapline_pg)
