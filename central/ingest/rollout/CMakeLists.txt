tapline_library(tapline_rollout
    SOURCES control.cpp decide.cpp orders.cpp overview.cpp publish.cpp removals.cpp state.cpp store.cpp
    LINK tapline_bar tapline_compat tapline_revision tapline_pg tapline_common)
