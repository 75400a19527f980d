tapline_library(tapline_revision HOT
    SOURCES compose.cpp digest.cpp directive.cpp directory.cpp file.cpp foreign_markers.cpp header.cpp
        interleave.cpp lineage.cpp lineage_build.cpp name.cpp plan.cpp range.cpp resolve.cpp retirement.cpp
        revision.cpp placed.cpp rebuild.cpp section.cpp split.cpp stamp.cpp syntax.cpp
        tap_statements.cpp tokens.cpp user_revisions.cpp
    LINK tapline_common tapline_text)
