tapline_library(tapline_rebuild SMALL
    SOURCES backup_check.cpp certificates.cpp files.cpp progress.cpp rebuild.cpp report.cpp roles.cpp settings.cpp
        source.cpp
    LINK tapline_deploy tapline_setup)
