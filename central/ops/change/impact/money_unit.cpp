#include "central/ops/change/impact/money_unit.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/impact/settling_impact.hpp"
#include "central/schema/lint/lint.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr const char* price_history_advice =
    R"(Put this after the update of the prices, with your factor, and its inverse into the downgrade (docs/reference/hold.md):
    -- tapline: allow data_loss: only the entries that this revision has just made
    -- tapline: allow whole_table_write: settling is on hold
    DO $$ BEGIN IF to_regclass('tapline.price_history') IS NOT NULL THEN
        DELETE FROM tapline.price_history WHERE changed_at >= now();
        UPDATE tapline.price_history
        SET old_price_per_liter = old_price_per_liter * 100, new_price_per_liter = new_price_per_liter * 100;
    END IF; END $$;)";

SettlingImpact impact_of(pg::Session& session, const revision::Section& section) {
    std::vector<std::string> texts;
    texts.reserve(section.statements.size());
    for (const revision::Statement& statement : section.statements) {
        texts.push_back(statement.text);
    }
    return assess_settling_impact(session, texts);
}

}  // namespace

void warn_of_unfrozen_backend(pg::Session& session, const revision::Revision& file, Plan& plan) {
    const SettlingImpact impact = impact_of(session, file.upgrade);
    if (!impact.updates_prices && !impact.updates_balances) {
        return;
    }
    const std::string advice =
        "Name the backend's role with `sudo tapline-central settings set change.freeze_role ROLE`.";
    const std::string message =
        "prices or balances change while the backend can write. A tap that is cut off from central "
        "doesn't know of the hold, and has the backend charge its pours; they are flagged "
        "booked_during_hold. " +
        advice;
    plan.findings.push_back(
        {.file = file.file,
         .line = file.upgrade.line,
         .hazard = "unfrozen_backend",
         .message = message,
         .safe_way = advice}
    );
}

void warn_of_unconverted_history(pg::Session& session, const revision::Revision& file, Plan& plan) {
    if (std::ranges::any_of(file.upgrade.allowances, [](const revision::Allowance& allowance) {
            return allowance.hazard == lint::price_history_hazard;
        })) {
        return;
    }
    for (const revision::Section* section : {&file.upgrade, &file.downgrade}) {
        const SettlingImpact impact = impact_of(session, *section);
        if (!impact.updates_prices || impact.updates_price_history) {
            continue;
        }
        const std::string message = fmt::format(
            "prices and balances change, but tapline.price_history doesn't. If this converts the "
            "unit of money, pours that are still on the taps will be CHARGED IN THE WRONG UNIT. {}",
            price_history_advice
        );
        plan.findings.push_back(
            {.file = file.file,
             .line = section->line,
             .hazard = lint::price_history_hazard,
             .object = "tapline.price_history",
             .message = message,
             .safe_way = price_history_advice}
        );
        return;
    }
}

void refuse_unconverted_history(const Change& change) {
    for (const PlannedFinding& finding : change.planned().findings) {
        if (change.state < State::running && finding.hazard == lint::price_history_hazard) {
            throw Error(
                ErrorKind::refused,
                "price_history",
                fmt::format("{}: {}", finding.file, finding.message),
                "nothing was changed. Add that statement or, if the unit stays the same, the line "
                "`-- tapline: allow price_history: WHY` to the upgrade. Then commit and repeat the "
                "command"
            );
        }
    }
}

}  // namespace tapline::change
