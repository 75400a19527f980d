#include "central/ingest/settle/authorisations.hpp"

#include <algorithm>

#include "central/db/pg/array.hpp"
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
        authorisations.push_back({
            .visit_id = std::string(row.text(0)),
            .tap_id = row.integer(1),
            .card = normalised_card(row.text(2)),
            .first_us = row.optional_integer(3).value_or(0),
            .locked_us = row.optional_integer(4),
        });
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
    std::vector<ReportedFlow> flows;
    for (const auto row : bar::ask(session, rules.reported_flow, 7, taps, since)) {
        flows.push_back({
            .tap_id = row.integer(0),
            .card = normalised_card(row.text(1)),
            .client_tx_id = std::string(row.text(2)),
            .short_id = std::string(row.text(3)),
            .volume_ml = row.integer(4),
            .reported_us = row.integer(5),
            .finished = row.boolean(6),
        });
    }
    return flows;
}

}  // namespace tapline::settle
