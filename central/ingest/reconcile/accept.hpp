// Accepts the differences that a deliberate repair by SQL has left. It changes none of the bar's
// data, and any later difference is reported again.
#pragma once

#include <cstdint>

#include "central/ingest/reconcile/report.hpp"
#include "central/ingest/reconcile/write_transaction.hpp"

namespace tapline::reconcile {

struct Acceptance {
    Report before;
    std::int64_t guests = 0;
    std::int64_t kegs = 0;
    std::int64_t pours = 0;
    std::int64_t difference_cents = 0;  ///< of all these guests, without signs
    std::int64_t difference_ml = 0;     ///< of all these kegs
};

/// Accepts every difference of guests, kegs, journals and Z reports in the request's scope, in one
/// transaction. Throws as build_report, Justification and WriteTransaction.
Acceptance accept_differences(
    pg::Session& session, const ReportRequest& request, const Justification& justification
);

}  // namespace tapline::reconcile
