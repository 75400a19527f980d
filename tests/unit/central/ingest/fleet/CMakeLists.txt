tapline_tests(fleet_tests unit SOURCES liveness_test.cpp opening_hours_test.cpp LINK tapline_fleet)
