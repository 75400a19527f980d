#include "central/ingest/retention/erase_raw_rows.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "common/card_uid.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"
#include "common/wire/wire.hpp"

namespace tapline::retention {

namespace {

constexpr int facts_payer_column = 7;

constexpr std::string_view raw_rows_sql = R"sql(
SELECT k.source, k.row_id, k.raw, (extract(epoch FROM k.at) * 1000000)::bigint, k.payer, k.waiting_id FROM (
    SELECT 'quarantine' AS source, q.ctid AS row_id, q.raw, coalesce(q.corrected_at, q.created_at) AS at,
        q.first_charge ->> 'guest_id' AS payer, CASE q.state WHEN 'waiting' THEN q.quarantine_id END AS waiting_id
    FROM tapline.quarantine q
    UNION ALL
    SELECT 'quarantine_decision', d.ctid, d.raw, coalesce(r.corrected_at, q.corrected_at, q.created_at, d.decided_at),
        r.guest_id::text, NULL
    FROM tapline.quarantine_decision d LEFT JOIN tapline.quarantine q ON q.quarantine_id = d.quarantine_id
    LEFT JOIN tapline.receipt r ON (r.journal_id, r.epoch, r.seq) = (d.journal_id, d.epoch, d.seq)
    UNION ALL
    SELECT 'sample', s.ctid, s.raw, s.taken_at, NULL, NULL FROM tapline.sample s) k
)sql";

struct StoredRow {
    std::string table;
    std::string row_id;
    pg::Bytes raw;
    std::int64_t time_us = 0;
    std::string payer;
    std::optional<std::int64_t> waiting_id;
};

std::string recorded_card(const StoredRow& row) {
    const RawPour pour = wire::decode_row(row.raw.value);
    const auto* card = std::get_if<Text>(pour.find("card_uid"));
    return card != nullptr ? printable(card->bytes, max_card_uid_chars) : "";
}

/// Returns who had each row's card at the row's time, or "" for nobody.
std::vector<std::string> card_holders(
    const pours::Store& store, const std::vector<StoredRow>& rows
) {
    std::map<std::string, std::string> spelled;
    if (!store.rules().spellings.empty()) {
        pg::ArrayBuilder normalised;
        for (const StoredRow& row : rows) {
            normalised.text(normalised_card(recorded_card(row)));
        }
        for (const pg::Row card : store.session().exec(store.rules().spellings, normalised)) {
            spelled.emplace(card.text(0), card.text(1));
        }
    }
    pg::ArrayBuilder nulls, cards, times;
    for (const StoredRow& row : rows) {
        const std::string card = recorded_card(row);
        const auto known = spelled.find(normalised_card(card));
        nulls.null();
        cards.text(known != spelled.end() ? known->second : card);
        times.timestamp_us(row.time_us);
    }
    std::vector<std::string> holders(rows.size());
    const std::string& unknown = nulls.literal();
    for (const pg::Row facts :
         store.session().exec(store.rules().facts, unknown, cards, unknown, times)) {
        holders.at(static_cast<std::size_t>(facts.integer(0) - 1)) = facts.text(facts_payer_column);
    }
    return holders;
}

bool is_candidate(pg::Session& session, const StoredRow& row, const std::string& guest_id) {
    return row.waiting_id && std::ranges::count(
                                 settle::candidates_of(session, *row.waiting_id),
                                 guest_id,
                                 &settle::Candidate::guest_id
                             ) > 0;
}

void erase_row(pg::Session& session, const StoredRow& row) {
    if (row.waiting_id) {
        throw Error(
            ErrorKind::refused,
            "pours_waiting",
            fmt::format("pour {} waits in quarantine and may be this guest's", *row.waiting_id),
            "nothing was erased; resolve it or write it off with `tapline-central quarantine`"
        );
    }
    if (row.table == "sample") {
        session.query("DELETE FROM tapline.sample WHERE ctid = $1::tid", row.row_id);
        return;
    }
    RawPour pour = wire::decode_row(row.raw.value);
    // Added columns and a salvage's note may repeat the card.
    pour.more.clear();
    std::erase_if(pour.columns, [](const Column& column) {
        return column.name == "card_uid" || column.name == salvage_column;
    });
    const std::string_view also =
        row.table == "quarantine" ? ", first_charge = NULL, detail = ''" : "";
    session.query(
        fmt::format(
            "UPDATE tapline.{} SET raw = $2::bytea{} WHERE ctid = $1::tid", row.table, also
        ),
        row.row_id,
        "\\x" + hex_of(wire::encode_row(pour))
    );
}

}  // namespace

RowsByTable erase_raw_rows(
    const pours::Store& store, const std::string& guest_id, std::set<std::string>& cards
) {
    RowsByTable erased;
    pg::read_pages(store.session(), raw_rows_sql, pg::Params(), [&](const pg::Result& page) {
        const auto rows = pg::decode_all<StoredRow>(page);
        const auto holders = card_holders(store, rows);
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const std::string card = normalised_card(recorded_card(rows[i]));
            // A sample doesn't tell when it was poured, and losing one does no harm.
            const bool unowned = holders[i].empty() || rows[i].table == "sample";
            if (rows[i].payer == guest_id || holders[i] == guest_id ||
                (!card.empty() && cards.contains(card) &&
                 (unowned || is_candidate(store.session(), rows[i], guest_id)))) {
                erase_row(store.session(), rows[i]);
                ++erased[rows[i].table];
                cards.insert(card);
            }
        }
    });
    return erased;
}

}  // namespace tapline::retention
