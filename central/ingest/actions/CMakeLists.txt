tapline_library(tapline_actions SMALL SOURCES device_actions.cpp quarantine_actions.cpp
    LINK tapline_fleet tapline_pours tapline_settle tapline_common)
