# tapline is built with GCC 16. The packages are the exception: they must run with Debian 12's libstdc++, and Debian
# has no newer compiler for the Pis. The presets that build or check what is shipped therefore name Debian's own GCC.
option(TAPLINE_DEBIAN_GCC "Accept the older GCC of Debian 12 or 13" OFF)
block()
    set(minimum 16)
    if(TAPLINE_DEBIAN_GCC)
        set(minimum 12)
    endif()
    if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS minimum)
        message(FATAL_ERROR "tapline needs GCC ${minimum} or later, and ${CMAKE_CXX_COMPILER} is "
            "${CMAKE_CXX_COMPILER_VERSION}. Install it (see cmake/install_toolchain --help) and configure again with "
            "--fresh. To build with Debian's own GCC, as the packages are built, add "
            "--fresh -DCMAKE_CXX_COMPILER=/usr/bin/g++ -DTAPLINE_DEBIAN_GCC=ON")
    endif()
endblock()
