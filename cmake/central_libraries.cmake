# Defines pqxx::pqxx, pg_query::pg_query and prometheus::prometheus. They are the system's, or those in
# CMAKE_PREFIX_PATH, if the versions fit, as on Debian 13. Otherwise, and for TAPLINE_PORTABLE, cmake/backports builds
# them, or says that it can't. Nothing here is kept in CMake's cache, because a build directory may have seen older
# versions.

# tapline_find_version(<name> <header> <macro>): sets <name>_version to the macro.
function(tapline_find_version name header macro)
    find_path(header_folder ${header} NO_CACHE)
    set(version none)
    if(header_folder)
        file(READ ${header_folder}/${header} text)
        if(text MATCHES "define +${macro} +\"([0-9.]+)")
            set(version ${CMAKE_MATCH_1})
        endif()
    endif()
    set(${name}_version ${version} PARENT_SCOPE)
endfunction()

# tapline_import_library(<name> <library> <header> <prefix of the backports, or "" for the system's library>)
function(tapline_import_library name library header prefix)
    if(prefix)
        set(headers ${prefix}/include)
        set(library_path ${prefix}/lib/lib${library}.a)
        # If somebody empties the cache, the next build configures again and so fills it.
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${library_path})
    else()
        find_path(headers ${header} NO_CACHE REQUIRED)
        find_library(library_path ${library} NO_CACHE REQUIRED)
    endif()
    add_library(${name}::${name} UNKNOWN IMPORTED)
    set_target_properties(${name}::${name} PROPERTIES
        IMPORTED_LOCATION ${library_path} INTERFACE_INCLUDE_DIRECTORIES ${headers})
endfunction()

block()
    tapline_find_version(pqxx pqxx/version.hxx PQXX_VERSION)
    tapline_find_version(pg_query pg_query.h PG_MAJORVERSION)
    set(prefix "")
    # central/db/pg derives from libpqxx's transactions, which version 8 has changed or made final.
    if(TAPLINE_PORTABLE OR pqxx_version VERSION_LESS 7.10 OR pqxx_version VERSION_GREATER_EQUAL 8
        OR pg_query_version VERSION_LESS 17)
        message(STATUS "Preparing central's libraries, which takes a minute the first time")
        execute_process(
            COMMAND ${CMAKE_CURRENT_LIST_DIR}/backports ${TAPLINE_TOOL_PREFIX} ${TAPLINE_SYSROOT}
            OUTPUT_VARIABLE prefix OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE result)
        if(NOT result EQUAL 0)
            message(FATAL_ERROR "tapline-central needs libpqxx 7.10 or a later 7.x (found: ${pqxx_version}) and "
                "libpg_query 17 or later (found: ${pg_query_version}). Install them and name their place with "
                "-DCMAKE_PREFIX_PATH=DIR, or build only the agent with -DTAPLINE_CENTRAL=OFF.")
        endif()
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/backports)
    elseif(pg_query_version VERSION_GREATER 18)
        message(WARNING "tapline knows the parse trees of libpg_query 17 and 18, and this is ${pg_query_version}. "
            "Lint may misread SQL with it, so use this build only if ctest passes.")
    endif()
    tapline_import_library(pqxx pqxx pqxx/version.hxx "${prefix}")
    tapline_import_library(pg_query pg_query pg_query.h "${prefix}")
    # Its core alone: the CMake package would want civetweb and curl as well.
    tapline_import_library(prometheus prometheus-cpp-core prometheus/registry.h "${prefix}")
endblock()
target_link_libraries(pqxx::pqxx INTERFACE PkgConfig::PQ)
target_link_libraries(pg_query::pg_query INTERFACE Threads::Threads)
