file(GLOB pg_test_sources CONFIGURE_DEPENDS db/*.cpp ops/*.cpp schema/lint/*.cpp schema/revision/*.cpp service/*.cpp)
tapline_library(tapline_test_pg SOURCES ../support/pg_cluster.cpp LINK tapline_central_revision)
tapline_pg_tests(pg_tests
    FILES ${pg_test_sources}
    LINK tapline_settle tapline_fleet tapline_central_cli tapline_test_lint nlohmann_json::nlohmann_json)
target_compile_definitions(pg_tests PRIVATE TAPLINE_PG_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}/schema/revision")
tapline_pg_tests(health_pg_tests FILES ${CMAKE_CURRENT_SOURCE_DIR}/ops/health/idle_taps_pgtest.cpp
    ${CMAKE_CURRENT_SOURCE_DIR}/ops/health/check_results_pgtest.cpp
    ${CMAKE_CURRENT_SOURCE_DIR}/ops/health/history_watch_pgtest.cpp
    ${CMAKE_CURRENT_SOURCE_DIR}/ops/health/read_pours_pgtest.cpp LINK tapline_health)
