file(GLOB catalog_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_pgtest.cpp)
tapline_pg_tests(catalog_pg_tests
    SOURCES one_change.cpp rich.cpp
    FILES ${catalog_test_sources}
    LINK tapline_catalog tapline_central_cli nlohmann_json::nlohmann_json)
target_compile_definitions(catalog_pg_tests PRIVATE
    TAPLINE_CATALOG_TESTS="${CMAKE_CURRENT_SOURCE_DIR}" TAPLINE_SOURCE="${CMAKE_SOURCE_DIR}")
