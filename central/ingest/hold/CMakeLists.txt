tapline_library(tapline_hold SOURCES buffer.cpp hold.cpp owner.cpp LINK tapline_pg)
