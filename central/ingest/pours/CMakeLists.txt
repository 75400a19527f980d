tapline_library(tapline_pours SMALL
    SOURCES accounts.cpp correction.cpp explain.cpp flags.cpp input.cpp names.cpp search.cpp settled_pour.cpp store.cpp
    LINK tapline_settle tapline_bar tapline_pg tapline_common)
