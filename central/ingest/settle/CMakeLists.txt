tapline_library(tapline_settle
    SOURCES added_values.cpp authorisations.cpp booking_match.cpp bookings.cpp copied_rows.cpp grouping.cpp overlap.cpp
        rules_refresh.cpp turn.cpp visit_review.cpp carry.cpp charge.cpp claims.cpp closed_period.cpp decide.cpp
        facts.cpp group.cpp journal_shapes.cpp ladder.cpp lane.cpp lanes.cpp other_epochs.cpp parts.cpp position.cpp
        pour_ids.cpp pour_time.cpp prepare.cpp problems.cpp quarantine.cpp release.cpp repair.cpp rows.cpp
        salvaged_twin.cpp settler.cpp shape_gate.cpp tap_owner.cpp ack_evidence.cpp evidence.cpp gaps.cpp resend.cpp
        carry_adjustments.cpp quarantine_estimate.cpp quarantine_list.cpp quarantine_row.cpp quarantine_write_off.cpp
        quarantined_twin.cpp assign_rows.cpp assignment.cpp authorised_times.cpp batch_times.cpp candidates.cpp
        booked_pours.cpp prior_booking.cpp clock_offset.cpp given_parts.cpp history.cpp timeline.cpp visit_starts.cpp
        missing_receipts.cpp
    LINK tapline_bar tapline_access tapline_compat tapline_pg tapline_common)
