// The kegs of a bar that only records its pours (docs/reference/kegs.md). Settling knows nothing of
// them: a level is what was counted, less the tap's pours since then.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"
#include "common/quantity.hpp"

namespace tapline::pours {

inline constexpr std::int64_t min_keg_ml = 1'000;
inline constexpr std::int64_t max_keg_ml = 10'000'000;
inline constexpr std::size_t max_beer_bytes = 100;

/// Whether tapline keeps this bar's kegs itself.
[[nodiscard]] bool keeps_kegs(const bar::Rules& rules);

/// Stores each keg's level at this time, so that earlier pours can be archived or deleted. Run it
/// under the settings of the rules.
void carry_kegs_forward(pg::Session& session, const bar::Rules& rules, const std::string& time);

/// Fills in the beers if keeps_kegs().
void name_own_kegs(const Store& store, std::vector<SettledPour>& pours);

/// Returns the join that adds `k`, the keg that was on a tap at a time. Both arguments are SQL.
[[nodiscard]] std::string join_keg_sql(std::string_view tap, std::string_view time);

/// A query of each pour that was drawn from a keg: keg_id, pour_id, journal_id, volume_ml,
/// poured_at and created_at. `kegs` is a condition on tapline.keg k.
[[nodiscard]] std::string keg_pours_sql(const bar::Rules& rules, std::string_view kegs);

/// A query of tapline.keg's columns, and left_ml.
[[nodiscard]] std::string keg_levels_sql(const bar::Rules& rules, std::string_view kegs);

enum class KegAction { tap, correct, remove };

/// As a person has typed it. An empty value keeps that of the tap's last keg.
struct KegRequest {
    KegAction action = KegAction::tap;
    std::int64_t tap_id = 0;
    std::string beer{};
    std::string size{};
    std::string left{};  ///< for a new keg, empty means full
    Units units = Units::metric;
};

/// Call it in a transaction. Throws Error{refused, "kegs_elsewhere"} and
/// Error{usage, "no_keg" | "bad_keg" | "bad_number"}.
void change_keg(pg::Session& session, const bar::Rules& rules, const KegRequest& request);

struct RemovedKeg {
    std::int64_t tap_id = 0;
    std::string beer;
    std::int64_t size_ml = 0;
    std::int64_t left_ml = 0;
    std::int64_t removed_s = 0;  ///< Unix time
};

/// The newest come first.
[[nodiscard]] std::vector<RemovedKeg> list_removed_kegs(
    pg::Session& session, const bar::Rules& rules, std::int64_t limit
);

}  // namespace tapline::pours
