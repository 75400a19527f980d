tapline_tests(deploy_tests unit
    SOURCES deploy_test.cpp gates_test.cpp
    LINK tapline_deploy)
