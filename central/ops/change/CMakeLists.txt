tapline_library(tapline_change SMALL
    SOURCES cancel.cpp carrier.cpp carry.cpp change.cpp gates.cpp health.cpp held_taps.cpp long_steps.cpp losses.cpp
        lost_files.cpp lost_rows.cpp migrate.cpp notice.cpp others.cpp
        plan.cpp planned.cpp planning.cpp record.cpp rehearse.cpp report.cpp restore.cpp review.cpp standing.cpp steps.cpp swap.cpp
        watch.cpp way_back.cpp web.cpp matrix.cpp phase_watch.cpp phases.cpp
        approve.cpp carry_page.cpp edited_pours.cpp apply.cpp stages.cpp
    LINK tapline_rekey tapline_preflight tapline_backup tapline_hold tapline_offline nlohmann_json::nlohmann_json PkgConfig::MD4C)
