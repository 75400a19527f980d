tapline_library(tapline_sync
    SOURCES attempt_record.cpp batch_sender.cpp clock_step_alarm.cpp custody.cpp hello_of.cpp order_runner.cpp
        store.cpp sync_status.cpp syncer.cpp syncer_exchange.cpp syncer_hello.cpp journal_health.cpp order_follower.cpp
        replaced_file.cpp room.cpp signal.cpp
        upkeep.cpp wal_marker.cpp watch.cpp link/client.cpp link/connector.cpp link/credentials.cpp
        link/dead_peer_timer.cpp link/https_transport.cpp link/link_pace.cpp link/proxy.cpp link/transport_errors.cpp
    LINK tapline_common tapline_journal OpenSSL::SSL)
