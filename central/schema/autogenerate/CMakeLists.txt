tapline_library(tapline_draft SMALL
    SOURCES
        autogenerate.cpp changes.cpp comment.cpp contents.cpp dependencies.cpp files.cpp graph.cpp links.cpp
        mentions.cpp order.cpp plan.cpp proof.cpp proposals.cpp renames.cpp repair.cpp schema.cpp stages.cpp trial.cpp
        bounds.cpp wanted.cpp
        ddl_columns.cpp ddl_conversions.cpp ddl_database.cpp ddl_diff.cpp ddl_indexes.cpp ddl_privileges.cpp
        ddl_routines.cpp ddl_sequences.cpp ddl_storage.cpp ddl_tables.cpp ddl_triggers.cpp ddl_types.cpp ddl_views.cpp
        ddl_expressions.cpp name.cpp object_sql.cpp options.cpp
    LINK tapline_catalog tapline_lint)
