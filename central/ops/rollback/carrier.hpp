// Carries data added since the backup into the restored database: pours as they were charged, and
// rows that the bar's programs inserted. Most modified rows aren't carried over and count as losses
// (losses.hpp).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/recovery/carry.hpp"
#include "central/ops/plan/plan.hpp"
#include "central/ops/rollback/carry_values.hpp"

namespace tapline::bar {
struct Rules;
}

namespace tapline::change {

struct ChangeEffects;

struct CarriedSince {
    bool any = false;  ///< false: nothing comes along, taps send all of it again
    std::int64_t pours = 0;
    std::int64_t charged_cents = 0;
    std::map<std::string, std::int64_t> added;  ///< rows of the bar's tables
    std::map<std::string, std::int64_t> set;    ///< rows with another state, keg or holder
};

/// {"pours", "charged", "added", "set"}; null: nothing came along.
[[nodiscard]] Json to_json(const CarriedSince& carried);
[[nodiscard]] CarriedSince carried_from(const Json& json);

/// Throws for a table that a restore couldn't take along (`carry` in the settings): better when a
/// change is planned than in the night.
void check_carry(pg::Session& session, const std::vector<std::string>& tables);

/// Of the failed database into its restored copy, again and again: each time what came since the
/// last one. Both have to be in a transaction, the failed one's of one snapshot.
class Carrier {
  public:
    /// tables: of which new rows come along, in any order and spelling; writes: of the plan; pours:
    /// without them, taps send them again and who came along gets back what he paid for them.
    /// live_rules: the failed database's settling rules, or nullptr.
    Carrier(
        const std::vector<std::string>& tables,
        const Writes& writes,
        settle::Pours pours,
        const ChangeEffects& effects,
        const bar::Rules* live_rules
    )
        : tables_(tables),
          writes_(writes),
          pours_(pours),
          effects_(effects),
          live_rules_(live_rules) {}

    /// Returns the journals that send their pours since the backup again all the same.
    [[nodiscard]] std::vector<std::string> carry(pg::Session& failed, pg::Session& copy);

    /// Whether the rows that came along are still the same there: a new card may have been locked.
    [[nodiscard]] bool is_still_true(pg::Session& failed, pg::Session& copy) const;

    [[nodiscard]] const CarriedSince& carried() const noexcept { return carried_; }

    /// By table: why rows of it stay behind.
    [[nodiscard]] const std::map<std::string, std::string>& reasons() const noexcept {
        return reasons_;
    }

  private:
    settle::Carried carry_standard_tables(pg::Session& failed, pg::Session& copy);
    settle::Carried carry_own_tables(pg::Session& failed, pg::Session& copy);
    /// Carries all of a bar's own settled tables, or nothing. In that case `pours_` changes.
    std::optional<settle::Carried> try_settled_tables(pg::Session& failed, pg::Session& copy);
    void carry_edits(pg::Session& failed, pg::Session& copy, const std::string& name);

    /// Returns the keys of the rows that it added to the copy.
    std::vector<std::string> carry_new_rows(
        pg::Session& failed, pg::Session& copy, const std::string& name
    );

    const std::vector<std::string>& tables_;
    const Writes& writes_;
    settle::Pours pours_;
    const ChangeEffects& effects_;
    const bar::Rules* live_rules_;
    std::string resend_reason_ = "--charge-again";
    ValueCarrier values_;
    CarriedSince carried_;
    std::map<std::string, std::string> reasons_;
    std::map<std::string, std::vector<std::string>> keys_;  ///< by table, of rows that came along
    std::optional<std::string> since_;
};

}  // namespace tapline::change
