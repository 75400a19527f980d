# What ./package made, in a Debian of its own: ./test --long only, which makes the packages first.
if(TAPLINE_LONG)
    set(environment "PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/support;PYTHONUNBUFFERED=1")
    foreach(release IN ITEMS bookworm trixie)
        set(scripts container tutorial new_bar recovery breakages compose)
        if(release STREQUAL bookworm)
            # The old programs need this release's libraries.
            list(APPEND scripts old_upgrade recording_upgrade)
        endif()
        foreach(script IN LISTS scripts)
            add_test(NAME packages.${script}.${release}
                COMMAND ${TAPLINE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py)
            # Each removes the half-made trees that it finds, so they must not overlap.
            set_tests_properties(packages.${script}.${release} PROPERTIES
                LABELS packages TIMEOUT 3600 RESOURCE_GROUPS halves:2 RESOURCE_LOCK booted_trees
                ENVIRONMENT "${environment};TAPLINE_DEBIAN=${release}")
        endforeach()
        # Adopts the journals of each release of the tap's program and sends their pours, and looks at the machine.
        foreach(kind IN ITEMS arm64 armhf armv6)
            add_test(NAME packages.${kind}.${release}
                COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/foreign_tree ${kind} every_release doctor)
            # A test unregisters its emulator at its end, so only one at a time may use it.
            set(emulator qemu-arm)
            if(kind STREQUAL arm64)
                set(emulator qemu-aarch64)
            endif()
            set_tests_properties(packages.${kind}.${release} PROPERTIES
                LABELS packages TIMEOUT 1800 RESOURCE_GROUPS halves:2 RESOURCE_LOCK ${emulator}
                ENVIRONMENT "${environment};TAPLINE_DEBIAN=${release}")
        endforeach()
    endforeach()
endif()
