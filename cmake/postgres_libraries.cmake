# Defines pqxx::pqxx (libpqxx 7.10) and pg_query::pg_query (libpg_query 17). They are the system's where it has these
# versions, as Debian 13 does; otherwise cmake/backports builds them. Nothing here is kept in CMake's cache, because a
# build directory is linked both with and without TAPLINE_PORTABLE, and may have seen older versions.

# tapline_header_matches(<variable> <header> <regular expression>)
function(tapline_header_matches variable header pattern)
    find_file(header_path ${header} NO_CACHE)
    set(lines "")
    if(header_path)
        file(STRINGS ${header_path} lines REGEX "${pattern}")
    endif()
    set(${variable} "${lines}" PARENT_SCOPE)
endfunction()

# tapline_import_library(<name> <prefix, or "" for the system's>)
function(tapline_import_library name prefix)
    add_library(${name}::${name} UNKNOWN IMPORTED)
    if(prefix)
        set(library_path ${prefix}/lib/lib${name}.a)
        target_include_directories(${name}::${name} INTERFACE ${prefix}/include)
        # If somebody empties the cache, the next build configures again and so fills it.
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${library_path})
    elseif(TAPLINE_PORTABLE)
        find_library(library_path lib${name}.a NO_CACHE REQUIRED)
    else()
        find_library(library_path ${name} NO_CACHE REQUIRED)
    endif()
    set_target_properties(${name}::${name} PROPERTIES IMPORTED_LOCATION ${library_path})
endfunction()

block()
    tapline_header_matches(has_pqxx pqxx/version.hxx "define PQXX_VERSION \"7\\.1[0-9]\\.")
    tapline_header_matches(has_pg_query pg_query.h "define PG_MAJORVERSION \"17\"")
    set(prefix "")
    if(NOT has_pqxx OR NOT has_pg_query)
        message(STATUS "Preparing libpqxx and libpg_query, which takes minutes the first time")
        execute_process(
            COMMAND ${CMAKE_CURRENT_LIST_DIR}/backports ${TAPLINE_TRIPLE} ${TAPLINE_SYSROOT}
            OUTPUT_VARIABLE prefix OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/backports)
    endif()
    tapline_import_library(pqxx "${prefix}")
    tapline_import_library(pg_query "${prefix}")
endblock()
target_link_libraries(pqxx::pqxx INTERFACE PkgConfig::PQ)
target_link_libraries(pg_query::pg_query INTERFACE Threads::Threads)
