add_subdirectory(tap_sim)

tapline_program(tapline-bench
    SOURCES
        main.cpp backlog.cpp bare.cpp connections.cpp drain.cpp drain_load.cpp footprint.cpp latency.cpp
        revisions.cpp writer.cpp
        lab/bar.cpp lab/cluster.cpp lab/journals.cpp lab/lab.cpp lab/loop_disk.cpp lab/machine.cpp
        lab/postgres.cpp lab/proc_stat.cpp lab/process.cpp lab/programs.cpp lab/revision_projects.cpp
        lab/statistics.cpp
        lab/tap.cpp lab/tls_central.cpp lab/visits.cpp lab/work_directory.cpp
        outage/chain.cpp outage/controller.cpp outage/outage.cpp
    LINK tapline_bar tapline_pg tapline_trust tapline_common OpenSSL::SSL PkgConfig::PQ SQLite3::SQLite3 tapline_text
        tapline_fleet tapline_sync nlohmann_json::nlohmann_json CLI11::CLI11)
