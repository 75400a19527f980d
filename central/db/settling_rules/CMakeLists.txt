tapline_library(tapline_bar
    SOURCES added_columns.cpp analysis.cpp choose.cpp fit.cpp history_sources.cpp history_triggers.cpp
        indexes.cpp rules.cpp schema_mark.cpp settings.cpp
    LINK tapline_sql tapline_revision tapline_pg tapline_common)
tapline_embed_sql(tapline_bar tapline::bar::embedded_rules ${CMAKE_SOURCE_DIR}/migrations/postgres/rules)
