tapline_library(tapline_hold
    SOURCES buffer.cpp hold.cpp owner.cpp temporary_prices.cpp
    LINK tapline_pg)
