# Before 16.2, GCC leaks what a structured binding in a coroutine holds (its bug 124584). Clang, which builds the preset
# quick and the fuzz targets, takes the C++ library of the g++ on the PATH.
block()
    set(gcc ${CMAKE_CXX_COMPILER})
    set(version ${CMAKE_CXX_COMPILER_VERSION})
    set(options OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
        find_program(TAPLINE_GCC g++ REQUIRED)
        set(gcc ${TAPLINE_GCC})
        execute_process(COMMAND ${gcc} -dumpfullversion OUTPUT_VARIABLE version ${options})
        execute_process(COMMAND ${gcc} -print-libgcc-file-name OUTPUT_VARIABLE libgcc ${options})
        cmake_path(GET libgcc PARENT_PATH folder)
        add_compile_options(--gcc-install-dir=${folder})
        add_link_options(--gcc-install-dir=${folder} LINKER:-rpath,${folder})
    endif()
    if(version VERSION_LESS 16.2)
        unset(TAPLINE_GCC CACHE)
        message(FATAL_ERROR "tapline needs GCC 16.2 or later, and ${gcc} is ${version}. "
            "Install it with this command, and configure again with --fresh:\n"
            " sudo env \"PATH=$PATH\" cmake/install_toolchain /opt/toolchain && export PATH=/opt/toolchain/bin:$PATH")
    endif()
endblock()

# conda-forge builds libstdc++ for a glibc without pthread_cond_clockwait. A condition variable would then wait by the
# wall clock, and a clock that is set back would prolong each timed wait.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
