# The Debian packages: one per component, with what dpkg-shlibdeps finds as Depends.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME tapline)
set(CPACK_PACKAGE_VERSION ${TAPLINE_BUILD_VERSION})
set(CPACK_PACKAGE_CONTACT "tapline maintainers <maintainers@tapline.invalid>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION TRUE)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_COMPONENTS_ALL agent)
set(control ${CMAKE_SOURCE_DIR}/cmake/packages)

set(CPACK_DEBIAN_AGENT_PACKAGE_NAME tapline-agent)
set(CPACK_DEBIAN_AGENT_PACKAGE_SECTION net)
set(CPACK_DEBIAN_AGENT_PACKAGE_CONTROL_EXTRA ${control}/agent/postinst ${control}/agent/prerm ${control}/agent/postrm)
set(CPACK_DEBIAN_AGENT_PACKAGE_DEPENDS "systemd | systemd-standalone-sysusers")
set(CPACK_COMPONENT_AGENT_DESCRIPTION "brings the pours of a beer tap to its central database
Runs on the tap's Raspberry Pi: owns the schema of the journal into which the tap's own
program writes, and sends every pour to tapline-central exactly once, through power cuts,
full cards and weeks without a network.")

if(TAPLINE_CENTRAL)
    list(APPEND CPACK_COMPONENTS_ALL central tools)
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_NAME tapline-central)
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_SECTION database)
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_RECOMMENDS "postgresql-client-15 | postgresql-client-16 | postgresql-client-17 | postgresql-client-18, curl, git")
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_SUGGESTS "postgresql-15 | postgresql-16 | postgresql-17 | postgresql-18")
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_CONTROL_EXTRA ${control}/central/postinst ${control}/central/prerm
        ${control}/central/postrm)
    set(CPACK_DEBIAN_CENTRAL_PACKAGE_DEPENDS "systemd | systemd-standalone-sysusers")
    set(CPACK_COMPONENT_CENTRAL_DESCRIPTION "settles the pours of a fleet of beer taps in PostgreSQL
Takes in what the agents of the taps send, charges guests and draws down kegs in one
transaction each, owns the revisions of the database's schema, and decides which versions
of both sides may meet.")
    set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME tapline-tools)
    set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION utils)
    set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS "tapline-agent, tapline-central")
    set(CPACK_COMPONENT_TOOLS_DESCRIPTION "imitates and measures the taps of a bar for tapline
tapline-tap-sim writes pours into a journal as each release of the tap's program does;
tapline-bench measures agent and central on this machine and prints ratios as JSON.")
endif()

# It holds only scripts, so one package serves every machine.
if(TAPLINE_CENTRAL AND NOT CMAKE_CROSSCOMPILING)
    list(APPEND CPACK_COMPONENTS_ALL copy)
    set(CPACK_DEBIAN_COPY_PACKAGE_NAME tapline-copy)
    set(CPACK_DEBIAN_COPY_PACKAGE_SECTION database)
    set(CPACK_DEBIAN_COPY_PACKAGE_ARCHITECTURE all)
    set(CPACK_DEBIAN_COPY_PACKAGE_SHLIBDEPS OFF)
    set(CPACK_DEBIAN_COPY_PACKAGE_DEPENDS "systemd, postgresql") # only the server's package has pg_archivecleanup
    set(CPACK_DEBIAN_COPY_PACKAGE_CONTROL_EXTRA ${control}/copy/postinst ${control}/copy/prerm ${control}/copy/postrm)
    set(CPACK_COMPONENT_COPY_DESCRIPTION "keeps a continuous copy of the bar's PostgreSQL on a second machine
Runs pg_receivewal and pg_basebackup, so that a dead disk in the server costs about a second.")
endif()

# A static program has no Depends to find; what is built for another machine is looked up in its sysroot.
if(TAPLINE_STATIC)
    set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS OFF)
else()
    set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
endif()
if(CMAKE_CROSSCOMPILING)
    set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${TAPLINE_DEBIAN_ARCHITECTURE})
    set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS
        ${TAPLINE_SYSROOT}/usr/lib/${TAPLINE_TRIPLE} ${TAPLINE_SYSROOT}/lib/${TAPLINE_TRIPLE})
endif()
# Else it is the project's, before each package's own.
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "")
include(CPack)
