#include "central/ingest/settle/book.hpp"

#include <algorithm>

#include "central/ingest/settle/booking/added_values.hpp"
#include "central/ingest/settle/booking/bookings.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/recovery/twins.hpp"
#include "central/ingest/settle/release.hpp"
#include "common/log.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr pg::Statement release_copied_pour{
    "settle_release_copied",
    "SELECT tapline.release_copied_pour($1::bigint, $2::uuid, $3::bigint)"};

/// A database that isn't UTF8 may refuse other text, and the row would then block its journal.
std::string in_any_encoding(pg::Session& session, std::string text) {
    const auto is_beyond_ascii = [](unsigned char byte) { return byte >= 0x80; };
    if (std::ranges::any_of(text, is_beyond_ascii) &&
        session.run("SHOW server_encoding")[0].text(0) != "UTF8") {
        std::ranges::replace_if(text, is_beyond_ascii, '?');
    }
    return text;
}

}  // namespace

void book_outcomes(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const Gathered& gathered,
    const DecideOptions& options
) {
    const bar::Rules& rules = *gathered.found.rules;
    claim_bookings(session, rules, rows, gathered.found.facts);
    charge_rows(session, rules, rows);
    settle_added_values(session, rules, rows, options.operator_decided);
    release_visits(session, rules, rows, gathered.review, options);
    for (const auto& [row, flow] : gathered.review.interrupted) {
        quarantine_interrupted(session, *rows[row].journal_id, flow);
    }
    for (const SettleRow& row : rows) {
        if (row.outcome.replaces_id != 0) {
            session.exec(release_copied_pour, row.outcome.replaces_id, *row.journal_id, row.epoch);
        }
    }
}

std::int64_t keep_rows(pg::Session& session, const std::vector<SettleRow>& rows) {
    if (std::ranges::none_of(rows, [](const SettleRow& row) {
            return std::holds_alternative<Rejection>(row.outcome.decision);
        })) {
        return 0;
    }
    pg::ArrayBuilder journals, epochs, seqs, hashes, revisions, raws, codes, details, ids;
    pg::ArrayBuilder qualities, recorded, corrected, earliest, latest;
    for (const auto& row : rows) {
        const auto* rejection = std::get_if<Rejection>(&row.outcome.decision);
        if (rejection == nullptr) {
            continue;
        }
        journals.plain(*row.journal_id);
        epochs.integer(row.epoch);
        seqs.integer(row.raw->seq);
        hashes.bytes(hash_bytes(*row.hash));
        revisions.text(*row.revision);
        raws.bytes(wire::encode_row(*row.raw));
        codes.text(rejection->code);
        details.text(in_any_encoding(session, printable(rejection->detail)));
        const auto id = pour_id_of(*row.raw, *row.pour);
        id.empty() || in_any_encoding(session, id) != id ? ids.null() : ids.text(id);
        const PourTime& time = row.best_time();
        qualities.text(to_string(time.quality));
        recorded.timestamp_us(time.recorded_us);
        corrected.timestamp_us(time.corrected_us);
        earliest.timestamp_us(time.earliest_us);
        latest.timestamp_us(time.latest_us);
    }
    const pg::Result kept = session.exec(
        sql::insert_quarantine,
        journals,
        epochs,
        seqs,
        hashes,
        revisions,
        raws,
        codes,
        details,
        ids,
        qualities,
        recorded,
        corrected,
        earliest,
        latest
    );
    return kept.affected();
}

}  // namespace tapline::settle
