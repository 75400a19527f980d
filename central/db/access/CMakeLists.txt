tapline_library(tapline_access SMALL
    SOURCES audit_log.cpp current_schema.cpp environment.cpp gateway_grants.cpp grants.cpp maintainers.cpp own_rights.cpp
    LINK tapline_bar tapline_pg)
