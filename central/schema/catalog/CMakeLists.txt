tapline_library(tapline_catalog
    SOURCES accepted.cpp cache.cpp catalog.cpp compare.cpp default_value.cpp expectation.cpp finding_json.cpp names.cpp
        normalise.cpp privileges.cpp queries_other.cpp recognise.cpp queries_relations.cpp queries_routines.cpp
        queries_table_parts.cpp queries_types.cpp read.cpp reader.cpp scratch.cpp snapshot_file.cpp maintenance.cpp
        exclusion_checks.cpp portability.cpp scratch_server.cpp accepted_rules.cpp recorded_schema.cpp replay.cpp
        schema_after.cpp schema_recorder.cpp object_id.cpp
    LINK tapline_central_revision nlohmann_json::nlohmann_json)
tapline_embed_sql(tapline_catalog tapline::catalog::embedded_app_snapshots
    ${CMAKE_SOURCE_DIR}/migrations/postgres/app/snapshots json)
tapline_embed_sql(tapline_catalog tapline::catalog::embedded_tapline_snapshots
    ${CMAKE_SOURCE_DIR}/migrations/postgres/tapline/snapshots json)
