# Apart, so that the gateway's routes can say them without PostgreSQL.
tapline_library(tapline_fleet_problems SOURCES devices/problems.cpp LINK tapline_common)

tapline_library(tapline_fleet
    SOURCES backups.cpp compat.cpp copies.cpp cursor_reply.cpp epochs.cpp findings.cpp forks.cpp heartbeat_store.cpp
        hello.cpp hello_responder.cpp liveness.cpp overview.cpp
        registry.cpp shared_taps.cpp showing.cpp sides.cpp silence.cpp devices/admission.cpp devices/bars.cpp
        devices/centrals.cpp devices/controllers.cpp devices/device_trust.cpp devices/enrollment.cpp
        devices/image_tokens.cpp devices/issued_certificates.cpp devices/opening_hours.cpp devices/retire.cpp
        devices/token_placement.cpp
    LINK tapline_fleet_problems tapline_rollout tapline_trust tapline_settle tapline_compat tapline_pg tapline_common)
