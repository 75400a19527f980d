tapline_library(tapline_deploy SMALL
    SOURCES stages.cpp steps.cpp store.cpp undo.cpp
    LINK tapline_preflight tapline_rollout)
