#include "central/ops/rollback/charges.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/plan/change.hpp"
#include "central/ops/rollback/change_effects.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view database_time_sql =
    R"sql(SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'))sql";

constexpr std::string_view waiting_since_sql =
    "SELECT count(*) FROM tapline.quarantine WHERE state = 'waiting' AND created_at >= $1";

constexpr std::string_view downgraded_at_sql =
    "SELECT max(finished_at) FROM tapline.revision_log"
    " WHERE action = 'downgrade' AND outcome = 'done' AND finished_at <= $1";

RecordedPrices prices_after_rollback(const Record& record, const Change& change) {
    const auto recovered = std::ranges::find(record.events(), EventKind::recovered, &Event::kind);
    if (recovered == record.events().end()) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so its prices haven't been withdrawn", change.id, to_string(change.state)
            ),
            "--change takes a change that was rolled back; see `tapline-central change list`"
        );
    }
    auto prices = prices_in(recovered->data);
    if (!prices) {
        throw Error(
            ErrorKind::refused,
            "no_prices",
            fmt::format("the rollback of {} recorded no prices", change.id),
            "if the change set a wrong price, give the right one: `tapline-central reconcile "
            "--correct --beverage NAME --price MONEY --from TIME --until TIME`"
        );
    }
    return std::move(*prices);
}

/// A downgrade sets the price that its author knew, and staff may have changed it before the run.
std::vector<std::string> unrestored_price_warnings(
    const WithdrawnPrices& withdrawn, const reconcile::PriceList& restored
) {
    std::vector<std::string> items;
    for (const auto& price : withdrawn.prices) {
        const auto now = restored.find(price.item);
        if (now != restored.end() && now->second != price.right_cents_per_liter) {
            items.push_back(fmt::format(
                "{} instead of {} for {}",
                settle::money_text(now->second),
                settle::money_text(price.right_cents_per_liter),
                printable(price.item)
            ));
        }
    }
    if (items.empty()) {
        return {};
    }
    return {"the rollback didn't bring back the earlier prices: " + first_few(items, 5)};
}

/// Whether the change may have rewritten a number that the rules' section `charge` writes.
bool rewrites_balances(pg::Session& session, const Record& record, const bar::Rules& rules) {
    const ChangeEffects effects = read_effects(session, record);
    WritesByTable by_change = by_table(session, effects.writes);
    const auto charge = sql::EffectResolver(session).resolve(bar::analysis_of(rules.charge));
    for (const auto& [table, by_rules] : by_table(session, charge.writes)) {
        for (const std::string& column : pg::shared_table(session, session, table).numbers) {
            if (std::ranges::contains(by_change[table].updated, column) &&
                (std::ranges::contains(by_rules.updated, column) ||
                 std::ranges::contains(by_rules.inserted, column))) {
                return true;
            }
        }
    }
    return effects.may_write_anything;
}

}  // namespace

Json read_prices(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        session.run("SET statement_timeout = '10s'; SET jit = off");
        bar::forget_rules();
        return RecordedPrices{session.text(database_time_sql), reconcile::read_price_list(session)};
    } catch (const Error&) {
        return nullptr;
    }
}

ChangeCharges find_change_charges(
    pg::Session& session, const Record& record, const std::optional<std::string>& guest_id
) {
    const Change change = fold(record);
    const RecordedPrices restored = prices_after_rollback(record, change);
    WithdrawnPrices withdrawn = find_withdrawn_prices(change.planned(), record.events(), restored);
    if (withdrawn.prices.empty()) {
        return {};
    }
    const reconcile::Books books(session);
    if (change.rollback && change.rollback->way == RollbackMethod::downgrade &&
        rewrites_balances(session, record, books.rules())) {
        withdrawn.converted_at =
            session.query(downgraded_at_sql, withdrawn.until)[0].optional_text(0);
    }
    ChangeCharges charges{
        reconcile::find_withdrawn_charges(books, withdrawn, guest_id),
        withdrawn.prices,
        unrestored_price_warnings(withdrawn, restored.cents_per_liter)};
    if (withdrawn.converted_at && !charges.doubtful.empty()) {
        charges.warnings.emplace_back(
            "the downgrade may have converted the balances, and earlier charges with them, so only "
            "pours that were settled after it are corrected"
        );
    }
    // A pour at the very moment when its price changed may wait for a decision.
    if (const auto waiting = session.integer(waiting_since_sql, withdrawn.from); waiting > 0) {
        charges.warnings.push_back(fmt::format(
            "{} in quarantine since the change; see `tapline-central quarantine list`",
            counted(waiting, "uncharged pour has waited", "uncharged pours have waited")
        ));
    }
    if (charges.correctable.empty()) {
        return charges;
    }
    if (!withdrawn.is_certain) {
        charges.warnings.emplace_back(
            "staff may have set some of these prices; compare them with the change's SQL"
        );
    }
    if (books.rules().amend.empty() && books.rules().correct.empty()) {
        charges.warnings.emplace_back(
            "the settling rules have no section `amend`; add it (docs/reference/pours.md), or "
            "adjust these "
            "balances in the bar's own program"
        );
    }
    return charges;
}

}  // namespace tapline::change
