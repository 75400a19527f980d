tapline_library(tapline_decisions SMALL SOURCES decision_file.cpp repeat.cpp
    LINK tapline_fleet tapline_pours tapline_retention tapline_settle)
