tapline_library(tapline_metrics
    SOURCES exposition.cpp fleet_numbers.cpp listener.cpp metrics.cpp process_numbers.cpp
    LINK tapline_gateway tapline_health tapline_pours tapline_rollout tapline_settle tapline_pg tapline_common prometheus::prometheus)
