# Agents of releases to come: the same program with one or two journal revisions more. The function
# that gives the embedded files is defined in the program itself, so the library's isn't linked.
function(tapline_next_revisions target)
    set(directory ${CMAKE_BINARY_DIR}/journal_next/${target})
    file(GLOB released CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/migrations/sqlite/*.sql)
    file(REMOVE_RECURSE ${directory})
    file(COPY ${released} DESTINATION ${directory})
    foreach(more IN LISTS ARGN)
        configure_file(${CMAKE_SOURCE_DIR}/tests/journal_next/${more} ${directory}/${more} COPYONLY)
    endforeach()
    tapline_embed_sql(${target} tapline::journal::embedded_revisions ${directory})
endfunction()

function(tapline_next_agent name)
    tapline_program(${name} LINK tapline_string tapline_agent_main)
    tapline_next_revisions(${name} ${ARGN})
endfunction()

tapline_next_agent(tapline-agent-next j0002_glass.sql)
tapline_next_agent(tapline-agent-later j0002_glass.sql j0003_foam.sql)

tapline_tests(journal_next_tests sqlite SANITIZED TIMEOUT 120 SOURCES ../sqlite/guards_of_test.cpp raise_test.cpp LINK tapline_salvage tapline_journal)
tapline_next_revisions(journal_next_tests j0002_glass.sql j0003_foam.sql)
