tapline_library(tapline_settle
    SOURCES authorisations.cpp booking_match.cpp bookings.cpp visit_review.cpp
            carry.cpp charge.cpp claims.cpp decide.cpp facts.cpp group.cpp journal_shapes.cpp ladder.cpp lane.cpp lanes.cpp other_epochs.cpp parts.cpp
            position.cpp pour_ids.cpp pour_time.cpp prepare.cpp problems.cpp quarantine.cpp release.cpp repair.cpp
            rows.cpp salvaged_twin.cpp settler.cpp shape_gate.cpp tap_owner.cpp
    LINK tapline_bar tapline_access tapline_compat tapline_pg tapline_common)
