#include "central/ingest/settle/tap_owner.hpp"

#include <map>
#include <string_view>
#include <utility>

namespace tapline::settle {

namespace {

// -> ord of the pairs whose journal's controller has a list without that tap
constexpr pg::Statement find_foreign{
    "settle_foreign",
    "SELECT i.ord FROM unnest($1::uuid[], $2::int[]) WITH ORDINALITY AS i(journal_id, tap_id, ord)"
    " JOIN tapline.journal j ON j.journal_id = i.journal_id"
    " WHERE EXISTS (SELECT FROM tapline.controller_tap t WHERE t.controller = j.controller)"
    " AND NOT EXISTS (SELECT FROM tapline.controller_tap t"
    " WHERE t.controller = j.controller AND t.tap_id = i.tap_id)"};

}  // namespace

ForeignTaps::ForeignTaps(pg::Session& session, const std::vector<SettleRow>& rows) {
    std::map<std::pair<std::string_view, std::int64_t>, std::vector<std::size_t>> by_tap;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (const auto* clean = rows[i].clean_pour()) {
            by_tap[{*rows[i].journal_id, clean->tap_id}].push_back(i);
        }
    }
    if (by_tap.empty()) {
        return;
    }
    pg::ArrayBuilder journals;
    pg::ArrayBuilder taps;
    for (auto& [pair, indexes] : by_tap) {
        journals.plain(pair.first);
        taps.integer(pair.second);
        rows_.push_back(std::move(indexes));
    }
    foreign_ = pg::enqueue(session, find_foreign, journals, taps);
}

void ForeignTaps::mark(std::vector<Facts>& facts) const {
    for (const auto row : foreign_.get()) {
        for (const auto index : rows_[static_cast<std::size_t>(row.integer(0) - 1)]) {
            facts[index].foreign_tap = true;
        }
    }
}

}  // namespace tapline::settle
