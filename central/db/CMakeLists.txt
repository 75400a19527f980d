add_subdirectory(pg)
add_subdirectory(settling_rules)
add_subdirectory(access)
add_subdirectory(compat)
