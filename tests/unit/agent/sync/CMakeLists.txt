tapline_tests(mend_tests unit SANITIZED SOURCES sync_states_test.cpp syncer_mend_test.cpp syncer_recover_test.cpp LINK tapline_sync)
tapline_tests(sync_tests unit SANITIZED
    SOURCES ages_test.cpp connector_test.cpp history_test.cpp link_pace_test.cpp proxy_test.cpp restarts_test.cpp
        room_test.cpp service_test.cpp sync_custody_test.cpp sync_transport_test.cpp syncer_epoch_test.cpp
        syncer_raise_test.cpp syncer_test.cpp upkeep_prune_test.cpp
    LINK tapline_agent_service tapline_sync tapline_identity SQLite3::SQLite3)
tapline_tests(order_tests sqlite SANITIZED SOURCES ../../../sqlite/files.cpp order_runner_test.cpp order_wire_test.cpp
    LINK tapline_sync tapline_journal SQLite3::SQLite3)
tapline_tests(watch_tests sqlite SANITIZED SOURCES ../../../sqlite/files.cpp watch_test.cpp
    LINK tapline_sync tapline_journal SQLite3::SQLite3)
