tapline_library(tapline_trust SMALL
    SOURCES address.cpp authority.cpp files.cpp lost_root.cpp
    LINK tapline_common OpenSSL::Crypto)
