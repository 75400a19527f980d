tapline_library(tapline_rekey SMALL
    SOURCES hazards.cpp in_place.cpp in_place_plan.cpp in_place_steps.cpp key_usage.cpp sql_text.cpp conversion.cpp
        plan.cpp triggers.cpp phases.cpp files.cpp generate.cpp schema.cpp survey.cpp settling.cpp status.cpp verify.cpp
        contract.cpp rollback.cpp views.cpp
    LINK tapline_draft tapline_central_revision tapline_bar)
