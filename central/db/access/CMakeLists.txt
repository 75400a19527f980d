tapline_library(tapline_access SMALL SOURCES audit_log.cpp environment.cpp gateway_grants.cpp grants.cpp maintainers.cpp LINK tapline_bar tapline_pg)
