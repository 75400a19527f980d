#include "central/ops/rollback/charges.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ops/plan/change.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view database_time_sql =
    R"sql(SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'))sql";

constexpr std::string_view waiting_since_sql =
    "SELECT count(*) FROM tapline.quarantine WHERE state = 'waiting' AND created_at >= $1";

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

bool writes_table_of_balances(const Plan& plan, const bar::Rules& rules) {
    return std::ranges::any_of(bar::analysis_of(rules.charge).writes, [&plan](const auto& write) {
        const std::string schema = write.table.schema.empty() ? "public" : write.table.schema;
        return is_written(plan.writes, schema + "." + write.table.name);
    });
}

}  // namespace

Json read_prices(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        session.run("SET statement_timeout = '10s'; SET jit = off");
        bar::forget_rules();
        return RecordedPrices{
            std::string(session.run(database_time_sql)[0].text(0)),
            reconcile::read_price_list(session)};
    } catch (const Error&) {
        return nullptr;
    }
}

ChangeCharges find_change_charges(
    pg::Session& session, const Record& record, const std::optional<std::string>& guest_id
) {
    const Change change = fold(record);
    const WithdrawnPrices withdrawn = find_withdrawn_prices(
        change.planned(), record.events(), prices_after_rollback(record, change)
    );
    if (withdrawn.prices.empty()) {
        return {};
    }
    const reconcile::Books books(session);
    ChangeCharges charges{
        reconcile::find_withdrawn_charges(books, withdrawn, guest_id), withdrawn.prices, {}};
    // A pour at the very moment when its price changed may wait for a decision.
    if (const auto waiting = session.query(waiting_since_sql, withdrawn.from)[0].integer(0);
        waiting > 0) {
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
    if (change.rollback && change.rollback->way == RollbackMethod::downgrade &&
        writes_table_of_balances(change.planned(), books.rules())) {
        charges.warnings.emplace_back(
            "the change also wrote to the table of balances. If its downgrade converted them, it "
            "converted these charges too; check a guest's balance before you book"
        );
    }
    if (books.rules().amend.empty() && books.rules().correct.empty()) {
        charges.warnings.emplace_back(
            "the settling rules have no section `amend`; add it (docs/pours.md), or adjust these "
            "balances in the bar's own program"
        );
    }
    return charges;
}

}  // namespace tapline::change
