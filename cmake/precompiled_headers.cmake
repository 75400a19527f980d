# Clang parses the libraries' headers once for all units. Only headers of the system are listed, so that no edit in
# this tree invalidates them. CMake's own precompiled headers would contain the path of the build directory, and
# another clone could then not use ccache's entries.
option(TAPLINE_PRECOMPILE "Precompile the libraries' headers; needs Clang" OFF)

set(tapline_product_headers
    algorithm array atomic charconv chrono deque expected filesystem fstream functional future iostream map memory mutex
    optional random set span sstream string thread unordered_map utility variant vector
    boost/asio/co_spawn.hpp boost/asio/io_context.hpp boost/asio/post.hpp boost/asio/steady_timer.hpp
    boost/asio/thread_pool.hpp boost/asio/use_awaitable.hpp fmt/format.h nlohmann/json.hpp spdlog/spdlog.h)

# tapline_precompile(<name> <header>...): the units of this folder and those below it use these headers.
function(tapline_precompile name)
    if(NOT TAPLINE_PRECOMPILE)
        return()
    endif()
    set(file ${CMAKE_BINARY_DIR}/${name}.pch)
    get_target_property(asio_macros tapline_asio INTERFACE_COMPILE_DEFINITIONS)
    get_target_property(log_macros tapline_log INTERFACE_COMPILE_DEFINITIONS)
    get_directory_property(common_macros COMPILE_DEFINITIONS)
    set(macros ${asio_macros} ${log_macros} ${common_macros})
    list(TRANSFORM macros PREPEND -D)
    list(TRANSFORM ARGN PREPEND --include= OUTPUT_VARIABLE headers)
    separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
    get_directory_property(options COMPILE_OPTIONS)
    add_custom_command(OUTPUT ${file} DEPFILE ${file}.d VERBATIM COMMENT "Precompiling the headers of ${name}"
        DEPENDS ${CMAKE_CXX_COMPILER}
        COMMAND ${CMAKE_CXX_COMPILER} -std=c++${CMAKE_CXX_STANDARD} ${flags} ${options} ${macros} ${headers}
            -fpch-instantiate-templates -MD -MF ${file}.d -x c++-header /usr/include/stdc-predef.h -o ${file})
    add_custom_target(${name}_headers DEPENDS ${file})
    set(tapline_precompiled ${name} PARENT_SCOPE)
endfunction()

# tapline_use_precompiled(<target> <unit>...)
function(tapline_use_precompiled target)
    if(tapline_precompiled AND ARGN)
        set(file ${CMAKE_BINARY_DIR}/${tapline_precompiled}.pch)
        add_dependencies(${target} ${tapline_precompiled}_headers)
        set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS "-include-pch;${file}" OBJECT_DEPENDS ${file})
    endif()
endfunction()
