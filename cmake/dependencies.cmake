if(CMAKE_SIZEOF_VOID_P EQUAL 4)
    # Files beyond 2 GiB and days beyond 2038, which a certificate may name today. No library of Debian's is
    # handed a time_t, a timespec or a stat of ours: they were built with the short ones.
    add_compile_definitions(_FILE_OFFSET_BITS=64 _TIME_BITS=64)
endif()

option(TAPLINE_STATIC "Programs that need no library of the machine they run on" OFF)
option(TAPLINE_PORTABLE "Programs that run on Debian 12 and 13, which have some libraries by different names" OFF)
if(TAPLINE_STATIC)
    set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
    set(OPENSSL_USE_STATIC_LIBS ON)
    set(ZLIB_USE_STATIC_LIBS ON)
endif()
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(Boost 1.81 REQUIRED)
find_package(spdlog REQUIRED)
find_package(fmt REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(SQLiteCpp REQUIRED)
if(TAPLINE_CENTRAL)
    find_package(PkgConfig REQUIRED)
    # Its core alone: the CMake package would want civetweb and curl as well.
    pkg_check_modules(PROMETHEUS REQUIRED IMPORTED_TARGET prometheus-cpp-core)
    pkg_check_modules(PQ REQUIRED IMPORTED_TARGET libpq)
    pkg_check_modules(MD4C REQUIRED IMPORTED_TARGET md4c-html)
    pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
    pkg_check_modules(QRENCODE REQUIRED IMPORTED_TARGET libqrencode)
    include(postgres_libraries)
endif()
find_package(SQLite3 REQUIRED)
# Debian's SQLiteCpp links SQLite by the name that CMake has deprecated, and only Debian can change that.
set_property(TARGET SQLite::SQLite3 PROPERTY DEPRECATION)
find_package(ZLIB REQUIRED)

# Asio and Beast are compiled once, in common/net/net_impl.cpp; every other unit sees declarations only.
add_library(tapline_asio INTERFACE)
target_compile_definitions(tapline_asio INTERFACE
    BOOST_ASIO_SEPARATE_COMPILATION BOOST_BEAST_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
target_link_libraries(tapline_asio INTERFACE Boost::headers OpenSSL::SSL OpenSSL::Crypto Threads::Threads)

# Debian has no static library of these three, but their headers hold the code. A program that can't use the shared
# library compiles it once: fmt in common/fmt_impl.cpp, spdlog in common/log_impl.cpp, toml++ in common/config.cpp.
# TAPLINE_PORTABLE must not change how any other file is compiled, because ./package reuses the objects of `release`.
add_library(tapline_text INTERFACE)
add_library(tapline_log INTERFACE)
add_library(tapline_toml INTERFACE)
target_include_directories(tapline_text SYSTEM INTERFACE $<TARGET_PROPERTY:fmt::fmt,INTERFACE_INCLUDE_DIRECTORIES>)
target_include_directories(tapline_log SYSTEM INTERFACE $<TARGET_PROPERTY:spdlog::spdlog,INTERFACE_INCLUDE_DIRECTORIES>)
target_compile_definitions(tapline_log INTERFACE SPDLOG_COMPILED_LIB SPDLOG_FMT_EXTERNAL)
target_link_libraries(tapline_log INTERFACE tapline_text Threads::Threads)
if(TAPLINE_STATIC OR TAPLINE_PORTABLE)
    target_link_libraries(tapline_text INTERFACE $<LINK_ONLY:tapline_fmt>)
else()
    target_link_libraries(tapline_text INTERFACE $<LINK_ONLY:fmt::fmt>)
    target_link_libraries(tapline_log INTERFACE $<LINK_ONLY:spdlog::spdlog>)
endif()
if(NOT TAPLINE_STATIC)
    target_link_libraries(tapline_toml INTERFACE tomlplusplus::tomlplusplus)
endif()
