// Carries corrections and write-offs into a restored database, after their pours (carry.hpp). Those
// that stay behind are listed as losses by the rollback.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/booking/charge.hpp"

namespace tapline::settle {

/// What one adjustment that the restored database lacked took from a guest and a keg. The values
/// are negative if it gave back.
struct CarriedAdjustment {
    Sale taken;
    std::int64_t at_us = 0;
    bool is_carried = false;
};

using AdjustmentHandler = std::function<void(const CarriedAdjustment&)>;

class CorrectionCarrier {
  public:
    CorrectionCarrier(pg::Session& from, pg::Session& to);

    /// Whether this pour has corrections that `to` can't take. Its row in the bar's table no longer
    /// matches its receipt, so the device has to resend it.
    [[nodiscard]] bool blocks(const std::string& pour_id) const {
        return blocked_.contains(pour_id);
    }

    /// Copies the new corrections of each pour together with its row. It moves no balance or keg.
    void carry(const AdjustmentHandler& handle);

  private:
    pg::Session& from_;
    pg::Session& to_;
    bool has_corrections_;
    std::string copy_sql_;  ///< empty if `to` can take no correction
    std::set<std::string> blocked_;
};

/// Copies the new write-offs of the journals that aren't in `resending`, whose quarantine is
/// carried over too, and deducts their beer. whole_kegs: copied with their present volume. They get
/// back the beer of write-offs that stay behind.
void carry_write_offs(
    pg::Session& from,
    pg::Session& to,
    const std::vector<std::string>& resending,
    const std::set<std::string>& whole_kegs
);

}  // namespace tapline::settle
