tapline_library(tapline_offline SMALL
    SOURCES export_reader.cpp import.cpp replay.cpp rules_trial.cpp
    LINK tapline_bar tapline_pours tapline_reconcile tapline_fleet tapline_settle tapline_pg tapline_common ZLIB::ZLIB)
