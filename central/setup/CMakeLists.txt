tapline_library(tapline_setup SMALL
    SOURCES sample_rows.cpp trial_schema.cpp
    LINK tapline_change tapline_trust)
