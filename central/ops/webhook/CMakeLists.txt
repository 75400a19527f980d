tapline_library(tapline_webhook SMALL
    SOURCES curl.cpp receiver.cpp refusal.cpp webhook.cpp
    LINK tapline_common)
