tapline_tests(catalog_tests unit
    SOURCES compare_test.cpp object_id_test.cpp default_value_test.cpp names_test.cpp normalise_test.cpp snapshot_test.cpp maintenance_test.cpp version_state_test.cpp
        schema_after_test.cpp
    LINK tapline_catalog nlohmann_json::nlohmann_json)
