# The precompiled headers need Asio's code, which the simulator doesn't link.
unset(tapline_precompiled)
tapline_program(tapline-tap-sim
    SOURCES main.cpp connection.cpp latency.cpp pour_source.cpp release.cpp slow_sync.cpp tap.cpp
    LINK SQLite3::SQLite3 tapline_text nlohmann_json::nlohmann_json CLI11::CLI11)
