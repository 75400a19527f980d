#include <algorithm>

#include <fmt/format.h>

#include "central/ingest/actions/quarantine_actions.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/data/read.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::page {

namespace {

constexpr std::string_view waiting_sql = R"sql(
SELECT q.raw, q.quarantine_id, q.corrected_at, q.created_at, j.controller, q.code
FROM tapline.quarantine q JOIN tapline.journal j ON j.journal_id = q.journal_id
WHERE q.state = 'waiting' AND $1 IN ('', q.code) AND q.quarantine_id > $2 ORDER BY q.quarantine_id LIMIT $3
)sql";

constexpr std::string_view charges_sql = R"sql(
SELECT d.quarantine_id, r.guest_id, d.raw, r.volume_ml, (r.amount * 100)::bigint, r.journal_id, r.epoch, r.seq
FROM tapline.quarantine_decision d JOIN tapline.receipt r USING (journal_id, epoch, seq, row_hash)
WHERE d.quarantine_id = ANY ($1::bigint[]) AND d.outcome = 'settled'
)sql";

}  // namespace

PourLine line_of(const std::string& raw) {
    auto [card, tap, volume_ml] = actions::recorded_values(raw);
    PourLine line;
    line.card = std::move(card);
    line.tap = std::move(tap);
    line.volume_ml = std::move(volume_ml);
    const RawPour row = wire::decode_row(raw);
    if (const auto* cents = std::get_if<std::int64_t>(row.find("price_cents"))) {
        line.cents = std::clamp<std::int64_t>(*cents, 0, INT32_MAX);
    }
    return line;
}

std::vector<PourLine> read_waiting(
    pg::Session& session, const std::string& code, std::int64_t after_id
) {
    std::vector<PourLine> lines;
    for (const pg::Row row :
         session.query(waiting_sql, code, after_id, std::int64_t{rows_per_page + 1})) {
        PourLine& line = lines.emplace_back(line_of(row.bytes(0)));
        std::string_view raw;
        pg::decode_into(row, raw, line.id, line.poured, line.arrived, line.device, line.code);
    }
    return lines;
}

Charges read_charges(pg::Session& session, const std::vector<std::int64_t>& ids) {
    Charges charges;
    const std::string array = fmt::format("{{{}}}", joined(ids, ","));
    for (const pg::Row row : session.query(charges_sql, array)) {
        std::int64_t id = 0;
        pg::Bytes raw;
        Charge charge;
        pours::ReceiptId receipt;
        pg::decode_into(row, id, charge.guest, raw, charge.volume_ml, charge.cents, receipt);
        charge.receipt = pours::to_string(receipt);
        charge.card = line_of(raw.value).card;
        charges[id] = std::move(charge);
    }
    return charges;
}

}  // namespace tapline::page
