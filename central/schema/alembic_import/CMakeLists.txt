tapline_library(tapline_import SMALL
    SOURCES convert.cpp history.cpp project.cpp proof.cpp rendered.cpp table_data.cpp traceback.cpp stubs.cpp
        databases.cpp destination.cpp importer.cpp scripts.cpp steps.cpp
    LINK tapline_catalog tapline_lint tapline_central_revision)
tapline_embed_sql(tapline_import tapline::alembic::embedded_python ${CMAKE_CURRENT_SOURCE_DIR}/python py)
