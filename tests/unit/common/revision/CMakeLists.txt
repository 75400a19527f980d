# SQLite and libpg_query are here as judges of our own tokenizer; tapline_revision links neither.
tapline_tests(revision_tests unit SANITIZED
    SOURCES alembic_test.cpp compose_test.cpp digest_test.cpp directory_test.cpp file_test.cpp
        lineage_test.cpp plan_test.cpp range_test.cpp resolve_test.cpp retirement_test.cpp section_test.cpp split_test.cpp tokens_test.cpp
        user_revisions_test.cpp
    LINK tapline_revision SQLite3::SQLite3 nlohmann_json::nlohmann_json)
if(TARGET pg_query::pg_query)
    target_sources(revision_tests PRIVATE split_postgres_test.cpp)
    target_link_libraries(revision_tests PRIVATE pg_query::pg_query)
endif()
target_compile_definitions(revision_tests PRIVATE TAPLINE_SOURCE="${CMAKE_SOURCE_DIR}")
