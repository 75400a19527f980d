tapline_library(tapline_sql
    SOURCES analyze.cpp comparisons.cpp effects.cpp newer_syntax.cpp newer_tree.cpp parse_tree.cpp text.cpp
    LINK tapline_revision tapline_level nlohmann_json::nlohmann_json)
target_link_libraries(tapline_sql PRIVATE pg_query::pg_query)
