tapline_library(tapline_draft SMALL
    SOURCES added.cpp changed.cpp comment.cpp draft.cpp grants.cpp name.cpp options.cpp order.cpp pages.cpp parts.cpp
        positions.cpp repair.cpp relations.cpp removed.cpp renames.cpp routines.cpp finish.cpp tables.cpp types.cpp views.cpp
        autogenerate.cpp
    LINK tapline_catalog tapline_lint)
