# The version of a build: the release, the number of commits and the commit, such as 0.2.0+1500.g1a2b3c4d. A later
# commit has more ancestors, so apt sorts it higher. Sources without git have the release alone.
function(tapline_build_version variable source release)
    set(${variable} ${release} PARENT_SCOPE)
    # Naming the directory keeps git from finding a repository that merely contains these sources.
    set(git git --no-optional-locks -C ${source} --git-dir=.git)
    set(options OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    execute_process(COMMAND ${git} rev-list --count HEAD OUTPUT_VARIABLE count ${options})
    if(NOT count)
        return()
    endif()
    execute_process(COMMAND ${git} rev-parse --short=8 HEAD OUTPUT_VARIABLE commit ${options})
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE edits ${options})
    if(NOT edits STREQUAL "")
        string(APPEND commit .dirty)
    endif()
    set(${variable} ${release}+${count}.g${commit} PARENT_SCOPE)
endfunction()

# Every build runs this file as a script, because a commit doesn't make CMake configure again. OUTPUT is written only
# if the version has changed.
if(CMAKE_SCRIPT_MODE_FILE)
    tapline_build_version(version ${SOURCE} ${RELEASE})
    file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT
        "#include \"common/version.hpp\"\n\nconstinit const std::string_view tapline::version = \"${version}\";\n")
    return()
endif()

tapline_build_version(TAPLINE_BUILD_VERSION ${CMAKE_SOURCE_DIR} ${PROJECT_VERSION})
add_custom_target(tapline_version_source
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DRELEASE=${PROJECT_VERSION}
        -DOUTPUT=${CMAKE_BINARY_DIR}/version.cpp -P ${CMAKE_CURRENT_LIST_FILE}
    BYPRODUCTS ${CMAKE_BINARY_DIR}/version.cpp
    COMMENT "Checking the version"
    VERBATIM)
add_library(tapline_version STATIC ${CMAKE_BINARY_DIR}/version.cpp)
target_include_directories(tapline_version PRIVATE ${CMAKE_SOURCE_DIR})
