tapline_library(tapline_pg
    SOURCES array.cpp connection.cpp row_copy.cpp session.cpp transaction.cpp url.cpp pool.cpp process.cpp programs.cpp embedded.cpp embedded_directory.cpp private_server.cpp
    LINK tapline_common PkgConfig::PQ)
