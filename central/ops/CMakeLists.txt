add_subdirectory(backup)
add_subdirectory(change)
add_subdirectory(setup)
