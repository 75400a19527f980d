tapline_library(tapline_rebuild SMALL
    SOURCES certificates.cpp files.cpp progress.cpp rebuild.cpp report.cpp roles.cpp settings.cpp source.cpp
    LINK tapline_setup)
