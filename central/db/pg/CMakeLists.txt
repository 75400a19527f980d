tapline_library(tapline_pg
    SOURCES array.cpp connection.cpp deadlines.cpp errors.cpp hosts.cpp idle_connections.cpp libpq.cpp password.cpp pipeline.cpp probe.cpp
        result.cpp session.cpp settings.cpp transaction.cpp row_copy.cpp url.cpp private_server.cpp process.cpp
        programs.cpp embedded.cpp embedded_directory.cpp exclusions.cpp first_login.cpp watchdog.cpp
    LINK tapline_common PkgConfig::PQ Boost::headers)
target_link_libraries(tapline_pg PRIVATE pqxx::pqxx)
