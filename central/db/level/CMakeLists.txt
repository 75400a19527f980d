tapline_library(tapline_level SOURCES schema_level.cpp LINK tapline_pg)
