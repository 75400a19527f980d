tapline_library(tapline_central_service SMALL
    SOURCES decision_monitor.cpp failed_start.cpp gateway_run.cpp heartbeat.cpp hold_monitor.cpp page_run.cpp
        schema_wait.cpp service.cpp start_checks.cpp
    LINK tapline_decisions
        tapline_alerts tapline_central_doctor tapline_gateway_pg tapline_metrics tapline_page tapline_central_revision tapline_trust)
