tapline_library(tapline_level SOURCES capabilities.cpp schema_level.cpp LINK tapline_pg)
