# Which file goes where, in which Debian package: components agent, central, copy and tools. ./package makes them.
set(TAPLINE_PAPERS ${CMAKE_BINARY_DIR}/papers CACHE PATH
    "Manual pages, completions, change logs: made by ./package, since they come from programs that run here")

# An installation by hand has no change log, and generates the other two itself.
set(papers_optional OPTIONAL)
if(TAPLINE_PORTABLE)
    set(papers_optional "")
endif()

# The scratch folder is removed, because `sudo cmake --install` would leave it to root.
function(tapline_install_generated_help program component)
    install(CODE "
        set(help \"${CMAKE_BINARY_DIR}/installed-help\")
        execute_process(
            COMMAND \"${CMAKE_SOURCE_DIR}/cmake/packages/manual.py\" \"$<TARGET_FILE:${program}>\" \"\${help}\"
            RESULT_VARIABLE result)
        if(result EQUAL 0)
            file(INSTALL \"\${help}/man1\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/share/man\")
            file(INSTALL \"\${help}/bash-completion\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/share\")
        else()
            message(WARNING \"${program} has no man page or completion; generating them needs python3\")
        endif()
        file(REMOVE_RECURSE \"\${help}\")" COMPONENT ${component})
endfunction()

# conda-forge's GCC makes each program look in that GCC's folder for libraries, which a package must not do.
function(tapline_install_executable program place component)
    install(TARGETS ${program} RUNTIME DESTINATION ${place} COMPONENT ${component})
    if(TAPLINE_PORTABLE AND NOT CMAKE_CROSSCOMPILING)
        install(CODE "file(RPATH_REMOVE FILE \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${place}/${program}\")"
            COMPONENT ${component})
    endif()
endfunction()

function(tapline_install_program program component)
    tapline_install_executable(${program} bin ${component})
    if(papers_optional AND NOT CMAKE_CROSSCOMPILING)
        tapline_install_generated_help(${program} ${component})
        return()
    endif()
    install(FILES ${TAPLINE_PAPERS}/man1/${program}.1.gz DESTINATION share/man/man1 COMPONENT ${component} ${papers_optional})
    install(FILES ${TAPLINE_PAPERS}/bash-completion/completions/${program}
        DESTINATION share/bash-completion/completions COMPONENT ${component} ${papers_optional})
endfunction()

# A program holds its compiler's C++ library, which apt can't update. So each package says which one that is.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} --version OUTPUT_VARIABLE built_with)
string(REGEX MATCH "^[^\n]*\n" built_with "${built_with}")
if(TAPLINE_COMPILER)
    file(READ ${TAPLINE_COMPILER}/versions compiler_packages)
    string(APPEND built_with "\nThe cross compilers are these packages of Debian:\n${compiler_packages}")
endif()
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/built-with CONTENT "${built_with}" @ONLY)

function(tapline_install_papers component)
    set(place share/doc/tapline-${component})
    if(NOT component STREQUAL copy)
        install(FILES ${CMAKE_BINARY_DIR}/built-with DESTINATION ${place} COMPONENT ${component})
    endif()
    install(FILES ${CMAKE_SOURCE_DIR}/cmake/packages/copyright DESTINATION ${place} COMPONENT ${component})
    install(FILES ${TAPLINE_PAPERS}/changelog.gz DESTINATION ${place} COMPONENT ${component} ${papers_optional})
endfunction()

# A package has its units where Debian has them. By hand they go below the prefix, and start the programs there. The
# prefix decides this, because one build directory can serve both purposes.
function(tapline_install_units component)
    foreach(unit IN LISTS ARGN)
        install(CODE "
            file(READ \"${CMAKE_SOURCE_DIR}/systemd/${unit}\" text)
            string(REPLACE /usr/bin/tapline \"\${CMAKE_INSTALL_PREFIX}/bin/tapline\" text \"\${text}\")
            set(place \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/systemd/system/${unit}\")
            if(${TAPLINE_PORTABLE} AND CMAKE_INSTALL_PREFIX STREQUAL /usr)
                file(INSTALL \"${CMAKE_SOURCE_DIR}/systemd/${unit}\" DESTINATION /lib/systemd/system)
            else()
                message(STATUS \"Installing: \${place}\")
                file(WRITE \"\${place}\" \"\${text}\")
            endif()" COMPONENT ${component})
    endforeach()
endfunction()

function(tapline_install_service component)
    tapline_install_units(${component} tapline-${component}.service)
    install(FILES ${CMAKE_SOURCE_DIR}/systemd/sysusers-${component}.conf
        DESTINATION lib/sysusers.d RENAME tapline-${component}.conf COMPONENT ${component})
    install(FILES ${CMAKE_SOURCE_DIR}/systemd/${component}.toml DESTINATION share/tapline COMPONENT ${component})
endfunction()

if(TAPLINE_TEST_HOOKS)
    install(CODE [[message(WARNING "These programs have test hooks: variables such as TAPLINE_TEST_STOP_AT can kill "
        "or hang them. For a real bar, build and install the preset `install` instead (docs/reference/install.md).")]]
        COMPONENT agent)
endif()
tapline_install_program(tapline-agent agent)
tapline_install_papers(agent)
tapline_install_service(agent)
tapline_install_units(agent tapline-report.service tapline-report.timer tapline-endpoint.socket tapline-endpoint.service
    tapline-enroll.service)
# Released revisions are frozen, and they name these pages without their folder.
set(doc_links ${CMAKE_BINARY_DIR}/doc_links/docs)
file(REMOVE_RECURSE ${doc_links})
file(MAKE_DIRECTORY ${doc_links})
foreach(page IN ITEMS added-values.md pour-time.md settling.md wire.md)
    file(CREATE_LINK reference/${page} ${doc_links}/${page} SYMBOLIC)
endforeach()
# Whoever reads them beside a tap has no network.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs ${doc_links} DESTINATION share/doc/tapline-agent COMPONENT agent)
install(FILES ${CMAKE_SOURCE_DIR}/examples/tap/tap.py ${CMAKE_SOURCE_DIR}/examples/tap/example-tap.service
    DESTINATION share/tapline/examples/tap COMPONENT agent)
if(TAPLINE_STATIC)
    install(FILES ${CMAKE_SOURCE_DIR}/cmake/packages/agent/lintian-overrides
        DESTINATION share/lintian/overrides RENAME tapline-agent COMPONENT agent)
endif()
if(TAPLINE_CENTRAL)
    tapline_install_program(tapline-central central)
    # Central runs it to test journal revisions.
    tapline_install_executable(tapline-agent libexec/tapline-central central)
    tapline_install_papers(central)
    tapline_install_service(central)
    install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs ${doc_links} DESTINATION share/doc/tapline-central COMPONENT central)
    install(DIRECTORY ${CMAKE_SOURCE_DIR}/monitoring DESTINATION share/tapline COMPONENT central)
    # The compose example and the demo need a clone.
    install(DIRECTORY ${CMAKE_SOURCE_DIR}/examples DESTINATION share/tapline COMPONENT central
        PATTERN configure EXCLUDE PATTERN compose EXCLUDE PATTERN demo EXCLUDE PATTERN tap EXCLUDE)
    install(PROGRAMS ${CMAKE_SOURCE_DIR}/examples/cluster/configure
        DESTINATION share/tapline/examples/cluster COMPONENT central)
    foreach(task IN ITEMS backup remind)
        tapline_install_units(central tapline-${task}.service tapline-${task}.timer)
    endforeach()
    install(FILES ${CMAKE_SOURCE_DIR}/systemd/copy/allow.sql DESTINATION share/tapline/copy COMPONENT central)
    install(PROGRAMS ${CMAKE_SOURCE_DIR}/systemd/copy/restore DESTINATION share/tapline/copy COMPONENT central)
    install(PROGRAMS ${CMAKE_SOURCE_DIR}/systemd/copy/tapline-copy DESTINATION bin COMPONENT copy)
    install(FILES ${CMAKE_SOURCE_DIR}/systemd/sysusers-copy.conf
        DESTINATION lib/sysusers.d RENAME tapline-copy.conf COMPONENT copy)
    tapline_install_units(copy tapline-copy.service tapline-copy-renew.service tapline-copy-renew.timer)
    tapline_install_papers(copy)
    tapline_install_program(tapline-tap-sim tools)
    tapline_install_program(tapline-bench tools)
    tapline_install_papers(tools)
endif()
