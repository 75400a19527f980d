tapline_tests(fleet_tests unit SOURCES liveness_test.cpp LINK tapline_fleet)
