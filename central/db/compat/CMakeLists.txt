tapline_library(tapline_compat
    SOURCES blockers.cpp contract.cpp fleet_terms.cpp verdict.cpp words.cpp
    LINK tapline_revision tapline_level tapline_common)
