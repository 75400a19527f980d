tapline_library(tapline_rollback SMALL
    SOURCES carrier.cpp carry.cpp carry_page.cpp carry_rollouts.cpp carry_settings.cpp
        carry_values.cpp
        edited_pours.cpp losses.cpp lost_decisions.cpp lost_files.cpp lost_rows.cpp
        external_write_tracker.cpp restore.cpp swap.cpp rollback_strategy.cpp
    LINK tapline_change_plan tapline_offline)
