tapline_library(tapline_lint
    SOURCES alter_table.cpp bounds.cpp catalog.cpp column_type.cpp columns.cpp condition.cpp constraints.cpp
        data.cpp decisions.cpp do_block.cpp drops.cpp expression.cpp files.cpp hazard.cpp indexes.cpp lint.cpp
        partitions.cpp remake.cpp renames.cpp rules.cpp settings.cpp settling_rules.cpp statement.cpp tables.cpp
        cascade.cpp dependents.cpp duration_hazards.cpp function_bodies.cpp transaction.cpp type.cpp types.cpp
    LINK tapline_bar tapline_revision)
target_link_libraries(tapline_lint PRIVATE nlohmann_json::nlohmann_json)
