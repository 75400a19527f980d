#include "central/ingest/settle/booking/authorisations.hpp"

#include <algorithm>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "common/card_uid.hpp"

namespace tapline::settle {

std::vector<Authorisation> read_authorisations(
    pg::Session& session, const bar::Rules& rules, const std::set<std::int64_t>& tap_ids
) {
    if (tap_ids.empty() || rules.authorisations.empty()) {
        return {};
    }
    std::vector<Authorisation> authorisations;
    for (const auto row : bar::ask(session, rules.authorisations, 5, tap_ids)) {
        Authorisation& open = authorisations.emplace_back();
        std::string_view card_uid;
        std::optional<std::int64_t> first_us;
        pg::decode_into(row, open.visit_id, open.tap_id, card_uid, first_us, open.locked_us);
        open.card = normalised_card(card_uid);
        open.first_us = first_us.value_or(0);
    }
    return authorisations;
}

void FlowQuery::add(std::int64_t tap_id, std::int64_t since_us) {
    tap_ids_.insert(tap_id);
    since_us_ = std::min(since_us_, since_us);
}

std::vector<ReportedFlow> FlowQuery::run(pg::Session& session, const bar::Rules& rules) const {
    if (tap_ids_.empty() || rules.reported_flow.empty()) {
        return {};
    }
    pg::ArrayBuilder taps, since;
    for (const std::int64_t tap_id : tap_ids_) {
        taps.integer(tap_id);
    }
    since.timestamp_us(since_us_);
    const pg::Result answer = session.exec(rules.reported_flow, taps, since);
    const bool has_last_report = answer.columns() == pg::column_count<ReportedFlow>;
    if (!has_last_report && answer.columns() != pg::column_count<ReportedFlow> - 1) {
        bar::refuse_text(rules.reported_flow, "it gives another number of columns");
    }
    constexpr std::int64_t long_pour_us = 60'000'000;
    std::vector<ReportedFlow> flows;
    for (const pg::Row row : answer) {
        auto& [tap_id, card, id, short_id, volume_ml, first_us, finished, last_us] =
            flows.emplace_back();
        if (has_last_report) {
            pg::decode_into(
                row, tap_id, card, id, short_id, volume_ml, first_us, finished, last_us
            );
        } else {
            pg::decode_into(row, tap_id, card, id, short_id, volume_ml, first_us, finished);
            last_us = first_us + long_pour_us;
        }
        card = normalised_card(card);
    }
    return flows;
}

}  // namespace tapline::settle
