tapline_tests(handover_tests unit
    SOURCES redirect_test.cpp texts_test.cpp verdict_test.cpp
    LINK tapline_handover)
