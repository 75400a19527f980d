tapline_tests(endpoint_tests unit SANITIZED
    SOURCES authorisation_test.cpp backend_fallback_test.cpp backend_health_test.cpp credit_test.cpp pour_watch_test.cpp
        server_test.cpp
    LINK tapline_endpoint)
