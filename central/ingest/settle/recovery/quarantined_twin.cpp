#include "central/ingest/settle/recovery/quarantined_twin.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

// $1 journals, $2 ids, $3 ids that gen3 keeps inside `data`. A damaged row that still waits must
// not displace an intact copy of its pour, and neither must an interrupted one (epoch 0).
constexpr pg::Statement find_quarantined_ids{"settle_quarantined_ids", R"sql(
SELECT q.quarantine_id, q.journal_id, q.state = 'waiting', q.raw FROM (
    SELECT quarantine_id, journal_id, state, code, raw FROM tapline.quarantine
    WHERE journal_id = ANY ($1::uuid[]) AND client_tx_id = ANY ($2::text[]) AND epoch > 0
    UNION ALL
    SELECT quarantine_id, journal_id, state, code, raw FROM tapline.quarantine
    WHERE cardinality($3::bytea[]) > 0 AND journal_id = ANY ($1::uuid[]) AND client_tx_id IS NULL
        AND EXISTS (SELECT FROM unnest($3::bytea[]) AS i(id) WHERE position(i.id IN raw) > 0)
    OFFSET 0) q
WHERE q.code <> 'salvaged' OR q.state <> 'waiting'
ORDER BY q.quarantine_id
)sql"};

struct QuarantinedTwin {
    std::int64_t quarantine_id = 0;
    std::string journal_id;
    bool waiting = false;
    pg::Bytes raw;
};

std::string twin_id(const RawPour& raw, const CheckedPour& checked) {
    return checked ? checked->client_tx_id : storable_id(raw);
}

/// The new row may have lost a column, and a decided one may have had its card erased.
bool repeats_twin(const RawPour& row, const RawPour& twin, bool twin_waits) {
    constexpr std::array columns{"card_uid", "tap_id", "volume_ml", "data"};
    return std::ranges::all_of(columns, [&](const char* name) {
        const Value* value = row.find(name);
        const Value* earlier = twin.find(name);
        return value == nullptr || (earlier == nullptr ? !twin_waits : *value == *earlier);
    });
}

}  // namespace

void decide_quarantined_twins(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    std::multimap<std::pair<std::string, std::string>, std::size_t> by_id;
    pg::ArrayBuilder journals, ids, inner_ids;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const SettleRow& row = rows[i];
        const auto id = row.many_epochs && !row.decision ? twin_id(*row.raw, *row.pour) : "";
        if (!id.empty()) {
            by_id.emplace(std::pair(*row.journal_id, id), i);
            journals.plain(*row.journal_id);
            row.raw->find("client_tx_id") != nullptr ? ids.text(id) : inner_ids.bytes(id);
        }
    }
    if (by_id.empty()) {
        return;
    }
    for (const auto result : session.exec(find_quarantined_ids, journals, ids, inner_ids)) {
        const auto twin = pg::decode<QuarantinedTwin>(result);
        const RawPour raw = wire::decode_row(twin.raw.value);
        const auto [first, end] =
            by_id.equal_range({twin.journal_id, twin_id(raw, check_pour(raw))});
        for (auto entry = first; entry != end; ++entry) {
            SettleRow& row = rows[entry->second];
            if (repeats_twin(*row.raw, raw, twin.waiting)) {
                row.decision = Duplicate{};
            } else if (!row.decision && !facts[entry->second].existing) {
                row.decision = Rejection{
                    "conflict",
                    fmt::format(
                        "quarantined pour {} has the same id, but another card, tap or volume",
                        twin.quarantine_id
                    )};
            }
        }
    }
}

}  // namespace tapline::settle
