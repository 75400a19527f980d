add_subdirectory(db)
add_subdirectory(ingest)
add_subdirectory(schema)
add_subdirectory(ops)
add_subdirectory(metrics)
add_subdirectory(web)
add_subdirectory(cli)

tapline_program(tapline-central SOURCES main.cpp LINK tapline_central_cli)
