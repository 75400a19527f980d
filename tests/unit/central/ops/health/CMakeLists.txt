tapline_tests(health_tests unit
    SOURCES assessment_test.cpp disk_loss_test.cpp
        page_certificate_test.cpp pour_hours_test.cpp problems_test.cpp server_problems_test.cpp
    LINK tapline_health)
