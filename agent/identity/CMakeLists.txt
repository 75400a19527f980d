tapline_library(tapline_identity
    SOURCES address_search.cpp boot_file.cpp central_clock.cpp enroll.cpp identity.cpp renewer.cpp token.cpp
    LINK tapline_sync tapline_common)
