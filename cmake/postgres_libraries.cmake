# Defines pqxx::pqxx and pg_query::pg_query. They are the system's, or those in CMAKE_PREFIX_PATH, if both versions
# fit, as on Debian 13. Otherwise cmake/backports builds them, or says that it can't. Nothing here is kept in CMake's
# cache, because a build directory is linked both with and without TAPLINE_PORTABLE, and may have seen older versions.

# tapline_find_headers(<name> <header> <macro>): sets <name>_headers to the folder, and <name>_version to the macro.
function(tapline_find_headers name header macro)
    find_path(header_folder ${header} NO_CACHE)
    set(version none)
    if(header_folder)
        file(READ ${header_folder}/${header} text)
        if(text MATCHES "define +${macro} +\"([0-9.]+)")
            set(version ${CMAKE_MATCH_1})
        endif()
    endif()
    set(${name}_headers ${header_folder} PARENT_SCOPE)
    set(${name}_version ${version} PARENT_SCOPE)
endfunction()

# tapline_import_library(<name> <prefix of the backports, or "" for the library whose headers were found>)
function(tapline_import_library name prefix)
    set(headers ${${name}_headers})
    if(prefix)
        set(headers ${prefix}/include)
        set(library_path ${prefix}/lib/lib${name}.a)
        # If somebody empties the cache, the next build configures again and so fills it.
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${library_path})
    elseif(TAPLINE_PORTABLE)
        find_library(library_path lib${name}.a NO_CACHE REQUIRED)
    else()
        find_library(library_path ${name} NO_CACHE REQUIRED)
    endif()
    add_library(${name}::${name} UNKNOWN IMPORTED)
    set_target_properties(${name}::${name} PROPERTIES
        IMPORTED_LOCATION ${library_path} INTERFACE_INCLUDE_DIRECTORIES ${headers})
endfunction()

block()
    tapline_find_headers(pqxx pqxx/version.hxx PQXX_VERSION)
    tapline_find_headers(pg_query pg_query.h PG_MAJORVERSION)
    set(prefix "")
    # central/db/pg derives from libpqxx's transactions, which version 8 has changed or made final.
    if(pqxx_version VERSION_LESS 7.10 OR pqxx_version VERSION_GREATER_EQUAL 8 OR pg_query_version VERSION_LESS 17)
        message(STATUS "Preparing libpqxx and libpg_query, which takes minutes the first time")
        execute_process(
            COMMAND ${CMAKE_CURRENT_LIST_DIR}/backports ${TAPLINE_TRIPLE} ${TAPLINE_SYSROOT}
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
    tapline_import_library(pqxx "${prefix}")
    tapline_import_library(pg_query "${prefix}")
endblock()
target_link_libraries(pqxx::pqxx INTERFACE PkgConfig::PQ)
target_link_libraries(pg_query::pg_query INTERFACE Threads::Threads)
