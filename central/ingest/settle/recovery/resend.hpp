// Decides how a gap (gaps.hpp) affects a row. A resent row with valid evidence is charged as it was
// the first time, or waits. Any other row is judged by the history (lapses.hpp).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/recovery/evidence.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// An operator had charged this resent pour with another volume than the tap recorded.
inline constexpr std::string_view first_volume_differs_code = "first_volume_differs";

[[nodiscard]] pg::Pending queue_key_and_gaps(
    pg::Session& session, const std::vector<const Prepared*>& batches
);

/// The key and the gaps, as one settling transaction sees them.
class Resends {
  public:
    Resends() = default;
    /// Takes the result of queue_key_and_gaps().
    explicit Resends(const pg::Result& key_and_gaps);

    /// Sets the flags of a row of `batch`, and prescribes its first charge if there is evidence.
    void prepare_row(SettleRow& row, const wire::Batch& batch);

    /// Stores what a retry needs with those of the prepared rows that have gone into quarantine.
    void remember_waiting(pg::Session& session, const std::vector<SettleRow>& rows) const;

    /// Returns nullptr if the database has no key.
    [[nodiscard]] EvidenceSigner* signer() noexcept { return signer_ ? &*signer_ : nullptr; }

  private:
    struct MissingRange {
        bool by_rollback = false;
        bool charge_again = false;
        std::int64_t epoch = 0;
        Seq after_seq = 0;
        Seq through_seq = 0;
    };

    [[nodiscard]] const MissingRange* range_of(const SettleRow& row) const;

    std::optional<EvidenceSigner> signer_;
    std::multimap<std::string, MissingRange> ranges_;  ///< by journal, the newest gap first
    std::map<const RawPour*, FirstCharge> first_charges_;
};

/// The parts of a first charge that still apply. An operator who names another card or tap means
/// another guest or keg.
struct RecalledParts {
    bool guest = true;
    bool keg = true;
};

/// Does for a row in quarantine what prepare_row did when it arrived. What `row.given` already
/// prescribes is kept. It needs no access to the key.
void recall_resend(
    pg::Session& session, SettleRow& row, bool operator_decided, RecalledParts parts = {}
);

}  // namespace tapline::settle
