tapline_library(tapline_change_plan SMALL
    SOURCES author.cpp change.cpp checkout.cpp event.cpp held_taps.cpp legacy_record.cpp plan.cpp plan_validation.cpp
        record.cpp record_database.cpp record_replica.cpp record_setup.cpp record_sync.cpp revision_copy.cpp
        rehearsed_schemas.cpp reporter.cpp shared_lock.cpp steps.cpp
    LINK tapline_rekey tapline_preflight tapline_backup tapline_hold nlohmann_json::nlohmann_json)
