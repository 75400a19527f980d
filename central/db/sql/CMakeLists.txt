tapline_library(tapline_sql
    SOURCES parse_tree.cpp
    LINK tapline_revision tapline_pg nlohmann_json::nlohmann_json)
target_link_libraries(tapline_sql PRIVATE pg_query::pg_query)
