tapline_library(tapline_hold SOURCES buffer.cpp hold.cpp LINK tapline_pg)
