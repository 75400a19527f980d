tapline_library(tapline_draft SMALL
    SOURCES autogenerate.cpp changes.cpp comment.cpp contents.cpp files.cpp order.cpp plan.cpp proof.cpp proposals.cpp
        renames.cpp repair.cpp stages.cpp trial.cpp wanted.cpp ddl/ddl_columns.cpp ddl/ddl_conversions.cpp
        ddl/ddl_database.cpp ddl/ddl_diff.cpp ddl/ddl_expressions.cpp ddl/ddl_indexes.cpp ddl/ddl_privileges.cpp
        ddl/ddl_routines.cpp ddl/ddl_sequences.cpp ddl/ddl_storage.cpp ddl/ddl_tables.cpp ddl/ddl_triggers.cpp
        ddl/ddl_types.cpp ddl/ddl_views.cpp ddl/object_sql.cpp model/bounds.cpp model/dependencies.cpp model/graph.cpp
        model/links.cpp model/mentions.cpp model/name.cpp model/options.cpp model/schema.cpp
        likeness.cpp rename_pairs.cpp row_checks.cpp
    LINK tapline_catalog tapline_lint)
