# Before 16.2, GCC leaks what a structured binding in a coroutine holds (its bug 124584). Clang, which builds the preset
# quick and the fuzz targets, takes the C++ library of the g++ on the PATH.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16.2)
    message(FATAL_ERROR "tapline needs GCC 16.2 or later, and ${CMAKE_CXX_COMPILER} is "
        "${CMAKE_CXX_COMPILER_VERSION}. Install it with this command, and configure again with --fresh:\n"
        " sudo env \"PATH=$PATH\" cmake/install_toolchain /opt/toolchain && export PATH=/opt/toolchain/bin:$PATH")
elseif(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    block()
        execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
        cmake_path(GET libgcc PARENT_PATH folder)
        add_compile_options(--gcc-install-dir=${folder})
        add_link_options(--gcc-install-dir=${folder} LINKER:-rpath,${folder})
    endblock()
endif()

# conda-forge builds libstdc++ for a glibc without pthread_cond_clockwait. A condition variable would then wait by the
# wall clock, and a clock that is set back would prolong each timed wait.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
