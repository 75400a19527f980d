# -Werror is set by the presets, not here: a packager's newer compiler must not fail on a new warning.
add_library(tapline_warnings INTERFACE)
target_compile_options(tapline_warnings INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast
    -Wnon-virtual-dtor -Woverloaded-virtual -Wformat=2 -Wextra-semi -Wsuggest-override -Wimplicit-fallthrough)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    target_compile_options(tapline_warnings INTERFACE -Wduplicated-cond -Wlogical-op
        # GCC takes the operator new and delete of Asio's coroutine frames for a mismatch.
        -Wno-mismatched-new-delete)
else()
    # Embedded files are long strings, and Debian's Beast uses std::aligned_storage, which C++23 deprecates.
    target_compile_options(tapline_warnings INTERFACE -Wno-overlength-strings -Wno-deprecated-declarations)
endif()
if(TAPLINE_JOINED)
    # Several files are one unit then (cmake/tapline_library.cmake): a local name may be that of another file's function,
    # and a coroutine's frame holds lambdas that "another file" may not name. Preset dev looks for the first.
    target_compile_options(tapline_warnings INTERFACE
        -Wno-shadow "$<$<CXX_COMPILER_ID:GNU>:-Wshadow=local;-Wno-subobject-linkage>")
endif()
