tapline_library(tapline_trust SMALL SOURCES authority.cpp files.cpp LINK tapline_common OpenSSL::Crypto)
