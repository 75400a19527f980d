tapline_library(tapline_setup SMALL
    SOURCES baseline.cpp config_edit.cpp database.cpp local_files.cpp machine_zone.cpp new_database.cpp
        rules_check.cpp sample_rows.cpp systemd.cpp uninstall.cpp
    LINK tapline_change tapline_offline tapline_trust)
