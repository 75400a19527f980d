file(GLOB draft_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_pgtest.cpp)
tapline_pg_tests(draft_pg_tests
    SOURCES lab.cpp
    FILES ${draft_test_sources}
    LINK tapline_draft tapline_central_cli nlohmann_json::nlohmann_json)
target_compile_definitions(draft_pg_tests PRIVATE
    TAPLINE_RICH_SCHEMA="${CMAKE_SOURCE_DIR}/tests/pg/schema/catalog/rich_schema.sql")
