tapline_tests(endpoint_tests unit SANITIZED SOURCES credit_test.cpp server_test.cpp LINK tapline_endpoint)
