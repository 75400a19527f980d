// Rows of the bar's `pours` that belong to a pour before it comes: an authorisation leaves one, and
// an operator books one by hand when the pour is late. Private to central/ingest/settle.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/array.hpp"
#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

struct SettleRow;

/// Half of the last decimal of a price per ml.
inline constexpr std::int64_t max_rounding_cents_per_liter = 5;

struct OpenPour {
    std::string pour_id;
    std::string visit_id;
    std::int64_t tap_id = 0;
    bool by_hand = false;  ///< paid already
    std::string short_id;
    std::int64_t price_cents_per_liter = 0;  ///< as authorised; 0: of no price
    std::int64_t authorised_us = 0;
    std::int64_t priced_us = 0;  ///< later than authorised_us when the guest was authorised again
    bool taken = false;
};

class OpenPours {
  public:
    OpenPours() = default;

    explicit OpenPours(std::vector<OpenPour> newest_first) : pours_(std::move(newest_first)) {}

    [[nodiscard]] const std::vector<OpenPour>& all() const noexcept { return pours_; }

    /// Returns the pending row whose price applies to `pour`, if any. Authorising again overwrites
    /// that price, so it is the last pour's only. list_cents_per_liter: the beer's price at the
    /// pour's time. filled: the row that the pour fills, or nullptr.
    [[nodiscard]] const OpenPour* pricing_row(
        const TapSession& pour, std::int64_t list_cents_per_liter, const OpenPour* filled
    ) const;

    /// The newest authorisation of the visit on that tap that isn't later than the end of the pour.
    /// Who uses it sets `taken`.
    [[nodiscard]] OpenPour* waiting(
        std::string_view visit_id, std::int64_t tap_id, std::int64_t ended_us
    );

  private:
    std::vector<OpenPour> pours_;
};

/// Locks the visits that the facts name, so that nobody books by hand or authorises meanwhile, then
/// looks up what they have open.
[[nodiscard]] pg::Pending queue_open_pours(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts
);

[[nodiscard]] OpenPours decode_open_pours(const pg::Result& rows);

/// Both steps, without the locks. `since` is as in VisitStarts; an empty one sets no limit.
[[nodiscard]] OpenPours read_open_pours(
    pg::Session& session,
    const bar::Rules& rules,
    pg::ArrayBuilder& visits,
    pg::ArrayBuilder since = {}
);

/// Whether the backend authorised at a price that a change had set only temporarily, or that a
/// restore has withdrawn. Runs no statement if the row has the list price.
[[nodiscard]] bool has_void_price(
    pg::Session& session, const OpenPour& row, std::int64_t list_cents_per_liter
);

[[nodiscard]] std::int64_t latest_or_now_us(const PourTime& time);

/// When the pour ended. Where its corrected time isn't certain, the device's own clock is believed,
/// unless it is ahead of central's; nullopt: then nobody knows.
[[nodiscard]] std::optional<std::int64_t> ended_us(const CleanPour& pour, const PourTime& time);

/// As the journal has it, else from its two times.
[[nodiscard]] std::optional<std::int64_t> duration_ms_of(const CleanPour& pour);

/// What people call the pour by: the journal's, else the beginning of its id.
[[nodiscard]] std::string short_id_of(const CleanPour& pour);

}  // namespace tapline::settle
