file(GLOB settle_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_pgtest.cpp)
tapline_pg_tests(settle_pg_tests
    SOURCES bar.cpp later_bar.cpp
    FILES ${settle_test_sources}
    LINK tapline_fleet tapline_metrics tapline_offline tapline_pours tapline_reconcile tapline_rollback tapline_rollout tapline_settle)
