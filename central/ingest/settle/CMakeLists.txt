tapline_library(tapline_settle
    SOURCES book.cpp decide.cpp gather.cpp group.cpp grouping.cpp interrupted.cpp lane.cpp lanes.cpp outage.cpp
        overlap.cpp parts.cpp position.cpp release.cpp rows.cpp rules_refresh.cpp settler.cpp shape_gate.cpp
        tap_owner.cpp turn.cpp
        booking/added_values.cpp booking/authorisations.cpp booking/booked_pours.cpp booking/booking_match.cpp
        booking/bookings.cpp booking/charge.cpp booking/claims.cpp booking/column_value.cpp booking/copy_values.cpp
        booking/pour_ids.cpp booking/visit_review.cpp booking/visit_starts.cpp
        core/assignment.cpp core/clock_offset.cpp core/closed_period.cpp core/decision.cpp core/facts.cpp
        core/journal_shapes.cpp core/ladder.cpp core/pour_time.cpp core/prepare.cpp core/prior_booking.cpp
        core/problems.cpp
        quarantine/interruption_finder.cpp quarantine/lost_entries.cpp quarantine/quarantine.cpp
        quarantine/quarantine_estimate.cpp quarantine/quarantine_list.cpp quarantine/quarantine_row.cpp
        quarantine/quarantine_write_off.cpp quarantine/repair.cpp quarantine/salvaged_twin.cpp
        quarantine/stand_in_card.cpp
        recovery/ack_evidence.cpp recovery/carry.cpp recovery/carry_adjustments.cpp recovery/evidence.cpp
        recovery/damaged_database.cpp
        recovery/gap_close.cpp recovery/gap_review.cpp recovery/gaps.cpp recovery/resend.cpp recovery/twins.cpp
        assign_rows.cpp times/batch_times.cpp times/candidates.cpp times/given_parts.cpp times/history.cpp
        times/lapse_query.cpp times/lapses.cpp times/timeline.cpp
    LINK tapline_bar tapline_access tapline_compat tapline_pg tapline_common)
