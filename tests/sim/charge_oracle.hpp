// Compares central's charges with the true guest, keg, amount and time of each pour. It also plays
// the operator, who knows the truth and resolves the pours that wait.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/findings.hpp"
#include "tests/sim/ledger.hpp"
#include "tests/sim/storm_bar.hpp"

namespace tapline::test {

struct ChargeReport {
    std::int64_t charged = 0;
    std::int64_t waited = 0;  ///< for an operator, at any time
    std::int64_t resent = 0;
    std::int64_t booked_by_backend = 0;
    std::int64_t waited_for_gap = 0;  ///< and were charged when it was closed
    std::int64_t wrong = 0;
    std::int64_t wrong_by_backend = 0;
    std::map<std::string, std::int64_t> waited_by_code;
    std::vector<std::string> findings;

    [[nodiscard]] std::string summary() const;
};

class ChargeOracle {
  public:
    /// Without `faults`, a pour may wait only because of a change next to its start.
    ChargeOracle(const Ledger& ledger, const StormBar& bar, bool faults)
        : ledger_(ledger), bar_(bar), faults_(faults) {}

    /// Closes the gap, and resolves each pour that still waits to the truth.
    void resolve_waiting(pg::Session& session);

    /// No wrong charge of tapline's is accepted, whatever its flags.
    [[nodiscard]] ChargeReport audit(pg::Session& session) const;

  private:
    void close_gap(pg::Session& session);
    void resolve(pg::Session& session, std::int64_t id, const PourTry& pour);

    const Ledger& ledger_;
    const StormBar& bar_;
    bool faults_;
    std::map<std::string, std::string> waited_;  ///< the quarantine code of each pour
    std::int64_t waited_for_gap_ = 0;
    Findings findings_;
};

}  // namespace tapline::test
