tapline_library(tapline_sync
    SOURCES attempt_record.cpp client.cpp clock_step_alarm.cpp connector.cpp credentials.cpp custody.cpp
        dead_peer_timer.cpp hello_of.cpp https_transport.cpp link_pace.cpp order_runner.cpp proxy.cpp room.cpp
        signal.cpp store.cpp sync_status.cpp syncer.cpp syncer_exchange.cpp syncer_hello.cpp syncer_mend.cpp
        syncer_orders.cpp transport_errors.cpp upkeep.cpp wal_marker.cpp watch.cpp
    LINK tapline_common tapline_journal OpenSSL::SSL)
