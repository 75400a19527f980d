tapline_library(tapline_endpoint
    SOURCES authorisation.cpp backend_api.cpp backend_client.cpp backend_fallback.cpp backend_health.cpp credit.cpp
        disk_worker.cpp pour_watch.cpp routes.cpp run.cpp server.cpp settings.cpp
    LINK tapline_common tapline_journal tapline_sync)
