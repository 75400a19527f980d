tapline_tests(common_tests unit SANITIZED
    SOURCES pour_test.cpp row_hash_test.cpp transfer_deadline_test.cpp wire_test.cpp backoff_test.cpp config_test.cpp
        run_on_test.cpp log_test.cpp strings_test.cpp small_machine_test.cpp files_test.cpp json_mapping_test.cpp
        check_test.cpp text_table_test.cpp quantity_test.cpp timed_wait_test.cpp url_test.cpp
    LINK tapline_common)
# timed_wait_test.cpp counts the calls of std::chrono::system_clock::now().
target_link_options(common_tests PRIVATE LINKER:--wrap=_ZNSt6chrono3_V212system_clock3nowEv)
