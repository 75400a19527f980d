tapline_library(tapline_pours SMALL
    SOURCES accounts.cpp bar_days.cpp correction.cpp explain.cpp flags.cpp input.cpp names.cpp search.cpp
        pours_csv.cpp settled_pour.cpp store.cpp stored_values.cpp takings.cpp takings_csv.cpp takings_groups.cpp unsent.cpp
        kegs.cpp takings_difference.cpp
    LINK tapline_settle tapline_bar tapline_compat tapline_pg tapline_common)
