#include "central/ingest/settle/other_epochs.hpp"

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/statements.hpp"

namespace tapline::settle {

namespace {

struct EarlierOutcomeRow {
    std::size_t ordinal = 0;
    std::optional<std::string_view> pour_id;
    std::optional<std::string_view> quarantine_code;
    std::string_view detail;
    bool settled_by_operator = false;
};

}  // namespace

std::vector<std::optional<Decision>> find_settled_before(
    pg::Session& session, const std::vector<SettleRow>& rows
) {
    std::vector<std::optional<Decision>> known(rows.size());
    pg::ArrayBuilder journals, seqs, hashes;
    std::vector<std::size_t> places;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].many_epochs) {
            journals.plain(*rows[i].journal_id);
            seqs.integer(rows[i].raw->seq);
            hashes.bytes(hash_bytes(*rows[i].hash));
            places.push_back(i);
        }
    }
    if (places.empty()) {
        return known;
    }
    session.exec(sql::lock_journals, journals);
    for (const auto row : session.exec(sql::find_settled_before, journals, seqs, hashes)) {
        const auto earlier = pg::decode<EarlierOutcomeRow>(row);
        auto& decision = known[places[earlier.ordinal - 1]];
        if (earlier.pour_id || !earlier.quarantine_code) {
            decision = Duplicate{std::string(earlier.pour_id.value_or(""))};
        } else {
            decision =
                Rejection{std::string(*earlier.quarantine_code), std::string(earlier.detail)};
        }
    }
    return known;
}

}  // namespace tapline::settle
