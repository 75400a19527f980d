// The bar's tables as `reconcile` sees them: by the settling rules that fit them, so that no other
// file here names one. A query reads them as tables with fixed columns:
//
//     bar_accounts (subject, id, name, value)     guests and kegs; whole cents and ml
//     bar_pours    (pour_id, tap_id, guest_id, keg_id, volume_ml, amount, poured_at, created_at)
//     bar_changes  (subject, account, id, kind, changed_at, effect)    without a pour; cents and ml
//                                                                      with their sign
//     bar_beers    (keg_id, beverage_id, name, price_per_liter)
//     bar_shifts   (shift_id, opened_at, closed_at, reported_at)    closed ones; time of Z report
//
// Two more are derived:
//
//     charges      receipts with their last correction applied
//     own_pours    (pour_id, guest_id, keg_id, volume_ml, amount, created_at)    without a receipt
//
// A query is a format string. `WITH {bar}` defines these tables, and `$1::{key}` casts to the type
// of the bar's keys. {closed} is the end of the last closed period or -infinity, {open} tests
// whether receipt `r` was settled after it, {unseen} is its unseen flags, and {erased} is
// pours::erased_guest_id.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/db/settling_rules/settings.hpp"

namespace tapline::reconcile {

class Books {
  public:
    /// session must outlive it. Throws Error{refused, "unknown_schema"} where no rules fit, and
    /// Error{refused, "own_tables"} where those that do can't show their pours.
    explicit Books(pg::Session& session);

    /// Runs under the settings of the rules (settling_rules/settings.hpp).
    template <typename... Args>
    [[nodiscard]] pg::Result query(std::string_view sql, Args&&... args) const {
        return bar::query(*session_, expand(sql), std::forward<Args>(args)...);
    }

    /// False: the bar's own tables, of which nobody writes down what changes a balance.
    [[nodiscard]] bool has_accounts() const noexcept { return has_accounts_; }

    /// Throws Error{refused, "own_tables"} unless has_accounts(). `what` begins the message.
    void require_accounts(std::string_view what) const;

    /// The end of the last closed period when this object was made; ISO 8601, UTC.
    [[nodiscard]] const std::optional<std::string>& closed_through() const noexcept {
        return closed_through_;
    }

    [[nodiscard]] const bar::Rules& rules() const noexcept { return *rules_; }

    [[nodiscard]] pg::Session& session() const noexcept { return *session_; }

  private:
    [[nodiscard]] std::string expand(std::string_view sql) const;

    pg::Session* session_;
    const bar::Rules* rules_ = nullptr;
    std::string key_;     ///< "uuid"
    std::string tables_;  ///< what {bar} stands for
    bool has_accounts_ = false;
    std::optional<std::string> closed_through_;
};

}  // namespace tapline::reconcile
