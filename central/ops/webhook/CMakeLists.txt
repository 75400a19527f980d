tapline_library(tapline_webhook SMALL
    SOURCES curl.cpp receiver.cpp webhook.cpp
    LINK tapline_common)
