# A Pi has little memory and a slow card, and the agent waits for both: small is fast there.
add_compile_options($<$<CONFIG:Release>:-Os>)

add_subdirectory(journal)
add_subdirectory(own_table)
add_subdirectory(salvage)
add_subdirectory(sync)
add_subdirectory(endpoint)
add_subdirectory(identity)
add_subdirectory(service)
add_subdirectory(doctor)
add_subdirectory(handover)
add_subdirectory(cli)

# The agents with later revisions that tests/journal_next makes share this object file.
add_library(tapline_agent_main OBJECT main.cpp)
target_link_libraries(tapline_agent_main PUBLIC tapline_agent_cli tapline_agent_service PRIVATE tapline_warnings)
tapline_program(tapline-agent LINK tapline_string tapline_agent_main)
# Libraries that nothing calls cost an idle agent memory all the same.
target_link_options(tapline-agent PRIVATE -Wl,--as-needed)
