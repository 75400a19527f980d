tapline_library(tapline_rollback SMALL
    SOURCES carrier.cpp carry.cpp carry_access.cpp carry_flows.cpp carry_own_tables.cpp carry_records.cpp carry_sequences.cpp
        carry_settings.cpp carry_values.cpp change_effects.cpp charges.cpp edited_pours.cpp former_names.cpp losses.cpp
        lost_decisions.cpp lost_files.cpp lost_rows.cpp external_write_tracker.cpp restore.cpp restore_backup.cpp
        restore_rights.cpp swap.cpp table_policy.cpp rollback_strategy.cpp withdrawn_prices.cpp
    LINK tapline_change_plan tapline_migration tapline_offline)
