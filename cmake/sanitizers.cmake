set(TAPLINE_SANITIZE "" CACHE STRING "Sanitizers to build everything with: 'address,undefined' or 'thread'")
option(TAPLINE_POINTER_CHECKS "With 'undefined', also check each use of a pointer" ON)
if(TAPLINE_SANITIZE)
    add_compile_options(-fsanitize=${TAPLINE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${TAPLINE_SANITIZE})
    if(NOT TAPLINE_POINTER_CHECKS)
        # These checks are slow to compile, so CI leaves them to the long run. The address sanitizer still
        # reports an access to invalid memory.
        add_compile_options(-fno-sanitize=alignment,null,object-size,pointer-overflow,vptr)
    endif()
    # These programs are large and none is shipped. GNU ld took three times as long for the largest.
    find_program(TAPLINE_LLD ld.lld)
    if(TAPLINE_LLD)
        set(CMAKE_LINKER_TYPE LLD)
    endif()
    if(TAPLINE_SANITIZE MATCHES address)
        add_compile_definitions(_GLIBCXX_ASSERTIONS)
        if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
            # Clang 14 can't put that check's data before the parts of a coroutine.
            add_compile_options(-fno-sanitize=function)
        endif()
    elseif(TAPLINE_SANITIZE MATCHES thread)
        # GCC warns on every atomic_thread_fence inside Asio under TSan.
        add_compile_options(-Wno-tsan)
    endif()
endif()
