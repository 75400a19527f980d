tapline_library(tapline_handover SMALL
    SOURCES bait.cpp endpoint_files.cpp example.cpp handover.cpp old_server.cpp redirect.cpp steps.cpp switch_on.cpp systemctl.cpp
        tap_restart.cpp tap_unit.cpp texts.cpp undo.cpp verdict.cpp
    LINK tapline_doctor tapline_endpoint tapline_agent_service tapline_journal tapline_common)
