tapline_library(tapline_rebuild SMALL
    SOURCES backup_check.cpp certificates.cpp checkout.cpp continuous_copy.cpp files.cpp progress.cpp rebuild.cpp
        report.cpp roles.cpp server.cpp settings.cpp source.cpp storage.cpp
    LINK tapline_deploy tapline_setup)
