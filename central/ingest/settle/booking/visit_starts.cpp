#include "central/ingest/settle/booking/visit_starts.hpp"

#include <algorithm>
#include <map>

namespace tapline::settle {

namespace {

/// A row from before adoption has an unknown clock, and a given payer's visit needn't fit the time.
std::optional<std::int64_t> trusted_earliest_us(const SettleRow& row) {
    const auto* pour = row.clean_pour();
    const bool is_trusted =
        pour != nullptr && !pour->legacy_status && row.given.empty() && row.time->assignment_us();
    return is_trusted ? row.time->earliest_us : std::nullopt;
}

}  // namespace

VisitStarts visit_starts(const std::vector<SettleRow>& rows, const std::vector<Facts>& facts) {
    std::map<std::string_view, std::optional<std::int64_t>> earliest_us;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (const auto& visit_id = facts[i].visit_id; visit_id && !facts[i].existing) {
            auto& since_us = earliest_us.try_emplace(*visit_id, INT64_MAX).first->second;
            // An empty optional is less than any time.
            since_us = std::min(since_us, trusted_earliest_us(rows[i]));
        }
    }
    VisitStarts starts;
    for (const auto& [visit_id, since_us] : earliest_us) {
        starts.visits.text(visit_id);
        starts.since.timestamp_us(since_us);
    }
    return starts;
}

}  // namespace tapline::settle
