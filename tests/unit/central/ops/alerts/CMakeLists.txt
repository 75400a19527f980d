tapline_tests(alerts_tests unit SOURCES alerts_test.cpp outage_test.cpp webhook_test.cpp LINK tapline_alerts)
