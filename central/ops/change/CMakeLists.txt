tapline_library(tapline_change SMALL
    SOURCES apply.cpp approve.cpp cancel.cpp gates.cpp health.cpp long_steps.cpp settling_impact.cpp matrix.cpp migrate.cpp notice.cpp
        phase_watch.cpp phases.cpp planning.cpp rehearse.cpp report.cpp review.cpp stages.cpp standing.cpp watch.cpp
        recover.cpp web.cpp
    LINK tapline_rollback PkgConfig::MD4C)
