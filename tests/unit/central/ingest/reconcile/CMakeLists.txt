tapline_tests(reconcile_tests unit SOURCES account_test.cpp LINK tapline_reconcile)
