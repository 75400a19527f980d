tapline_library(tapline_preflight SMALL
    SOURCES blockers.cpp changed_revisions.cpp dry_run.cpp hazards.cpp lint_targets.cpp
        live_data.cpp parity.cpp settling.cpp uncommitted.cpp
    LINK tapline_draft tapline_bar tapline_central_revision nlohmann_json::nlohmann_json)
