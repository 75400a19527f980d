tapline_library(tapline_agent_service
    SOURCES central_transport.cpp file_maintenance.cpp history.cpp history_file.cpp last_resort.cpp living.cpp
        offline.cpp recent_starts.cpp run.cpp served.cpp service.cpp service_recovery.cpp service_report.cpp
        service_serve.cpp settings.cpp settings_loader.cpp status_file.cpp status_json.cpp wear.cpp
    LINK tapline_common tapline_identity tapline_journal tapline_salvage tapline_sync tapline_own_table)
