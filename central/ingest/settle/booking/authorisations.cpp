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
    pg::ArrayBuilder taps;
    for (const std::int64_t tap_id : tap_ids) {
        taps.integer(tap_id);
    }
    std::vector<Authorisation> authorisations;
    for (const auto row : bar::ask(session, rules.authorisations, 5, taps)) {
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
    auto flows = pg::decode_all<ReportedFlow>(
        bar::ask(session, rules.reported_flow, pg::column_count<ReportedFlow>, taps, since)
    );
    for (ReportedFlow& flow : flows) {
        flow.card = normalised_card(flow.card);
    }
    return flows;
}

}  // namespace tapline::settle
