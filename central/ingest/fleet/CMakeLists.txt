# Apart, so that the gateway's routes can say them without PostgreSQL.
tapline_library(tapline_fleet_problems SOURCES problems.cpp LINK tapline_common)

tapline_library(tapline_fleet
    SOURCES admission.cpp backups.cpp centrals.cpp compat.cpp controllers.cpp copies.cpp device_trust.cpp
        enrollment.cpp epochs.cpp findings.cpp forks.cpp hello.cpp bars.cpp image_tokens.cpp issued_certificates.cpp
        liveness.cpp opening_hours.cpp overview.cpp registry.cpp retire.cpp shared_taps.cpp showing.cpp sides.cpp
        silence.cpp
    LINK tapline_fleet_problems tapline_rollout tapline_trust tapline_settle tapline_compat tapline_pg tapline_common)
