tapline_library(tapline_health SMALL
    SOURCES idle_taps.cpp kinds.cpp machine.cpp pour_hours.cpp problems.cpp read.cpp read_devices.cpp read_pours.cpp
        read_server.cpp reporter.cpp server_problems.cpp when.cpp
        assessment.cpp check_results.cpp disk_loss.cpp history_watch.cpp
    LINK tapline_access tapline_central_revision tapline_fleet tapline_hold tapline_pours tapline_rollout tapline_settle)
