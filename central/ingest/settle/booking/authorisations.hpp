// Reads what the bar's backend has recorded at some taps. Private to central/ingest/settle.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

/// Returns nothing if the rules lack the section.
[[nodiscard]] std::vector<Authorisation> read_authorisations(
    pg::Session& session, const bar::Rules& rules, const std::set<std::int64_t>& tap_ids
);

/// Collects the taps and the period whose flow reports are needed. Reading them scans the bar's
/// audit log, so ordinary pours must not add to it.
class FlowQuery {
  public:
    void add(std::int64_t tap_id, std::int64_t since_us);

    /// Runs no statement if nothing was added, or if the rules lack the section.
    [[nodiscard]] std::vector<ReportedFlow> run(pg::Session& session, const bar::Rules& rules)
        const;

  private:
    std::set<std::int64_t> tap_ids_;
    std::int64_t since_us_ = INT64_MAX;
};

}  // namespace tapline::settle
