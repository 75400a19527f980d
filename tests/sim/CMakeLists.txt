# Agents, wire and settling on one simulated thread over a real PostgreSQL.
tapline_pg_tests(sim_tests
    SOURCES charge_oracle.cpp database_clock.cpp ledger.cpp sim_bar.cpp sim_central.cpp sim_fleet.cpp storm.cpp
        storm_bar.cpp storm_central.cpp storm_device.cpp storm_net.cpp storm_people.cpp storm_plan.cpp storm_tap.cpp
        virtual_process.cpp ../faults/faulty_disk.cpp ../faults/shim_vfs.cpp ../pg/ingest/bar.cpp
        ../pg/ingest/later_bar.cpp ../sqlite/files.cpp
    FILES charges_pgtest.cpp fleet_pgtest.cpp storm_pgtest.cpp
    LINK tapline_gateway tapline_fleet tapline_hold tapline_settle tapline_sync tapline_journal tapline_agent_service
        SQLite3::SQLite3)
# See virtual_process.hpp.
foreach(symbol IN ITEMS _ZNSt6chrono3_V212steady_clock3nowEv clock_gettime nanosleep getrandom RAND_bytes
        _ZNSt13random_device9_M_getvalEv)
    target_link_options(sim_tests PRIVATE LINKER:--wrap=${symbol})
endforeach()
if(TAPLINE_LONG AND TEST pg.storm_pgtest)
    set_tests_properties(pg.fleet_pgtest PROPERTIES COST 30)
    set_property(TEST pg.fleet_pgtest APPEND PROPERTY ENVIRONMENT TAPLINE_SIM_AGENTS=2000)
    set_tests_properties(pg.storm_pgtest PROPERTIES COST 40 TIMEOUT 10800)
endif()
