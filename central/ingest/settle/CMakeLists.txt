tapline_library(tapline_settle
    SOURCES group.cpp grouping.cpp lane.cpp lanes.cpp overlap.cpp parts.cpp position.cpp
        release.cpp rows.cpp rules_refresh.cpp settler.cpp shape_gate.cpp tap_owner.cpp turn.cpp
        booking/added_values.cpp booking/authorisations.cpp booking/booked_pours.cpp booking/booking_match.cpp
        booking/bookings.cpp booking/charge.cpp booking/claims.cpp booking/pour_ids.cpp booking/visit_review.cpp
        booking/visit_starts.cpp core/assignment.cpp core/clock_offset.cpp core/closed_period.cpp core/decide.cpp
        core/facts.cpp core/journal_shapes.cpp core/ladder.cpp core/pour_time.cpp core/prepare.cpp
        core/prior_booking.cpp core/problems.cpp quarantine/quarantine.cpp quarantine/quarantine_estimate.cpp
        quarantine/quarantine_list.cpp quarantine/quarantine_row.cpp quarantine/quarantine_write_off.cpp
        quarantine/repair.cpp quarantine/salvaged_twin.cpp recovery/ack_evidence.cpp recovery/carry.cpp
        recovery/carry_adjustments.cpp recovery/copied_rows.cpp recovery/evidence.cpp recovery/gaps.cpp
        recovery/other_epochs.cpp recovery/quarantined_twin.cpp recovery/resend.cpp times/assign_rows.cpp
        times/authorised_times.cpp times/batch_times.cpp times/candidates.cpp times/given_parts.cpp times/history.cpp
        times/timeline.cpp times/unrecorded.cpp booking/column_value.cpp booking/copy_values.cpp
        interrupted.cpp quarantine/interruption_finder.cpp quarantine/lost_entries.cpp quarantine/stand_in_card.cpp
    LINK tapline_bar tapline_access tapline_compat tapline_pg tapline_common)
