tapline_library(tapline_trust SMALL
    SOURCES address.cpp authority.cpp files.cpp
    LINK tapline_common OpenSSL::Crypto)
