tapline_library(tapline_import SMALL
    SOURCES convert.cpp history.cpp project.cpp proof.cpp rendered.cpp table_data.cpp traceback.cpp stubs.cpp
        importer.cpp
    LINK tapline_catalog tapline_lint tapline_central_revision)
