#include "agent/journal/pours/uncharged.hpp"

#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/clock_notes.hpp"
#include "agent/journal/pours/identity.hpp"
#include "common/refusal_row.hpp"

namespace tapline::journal {

namespace {

// Central charges a row from before adoption only if it was `new` then.
constexpr std::string_view sql_uncharged = R"sql(
SELECT substr(client_tx_id, 1, 100), substr(card_uid, 1, 50), tap_id, volume_ml, price_cents,
       status = 'quarantined', recorded_at, seq
FROM pours
WHERE seq > (SELECT max(seq) FROM pours) - ?1
  AND (seq > (SELECT acked_through FROM tapline_journal) OR status = 'quarantined')
  AND coalesce(legacy_status, 'new') = 'new'
)sql";
constexpr std::string_view sql_uncharged_before_adoption = R"sql(
SELECT substr(client_tx_id, 1, 100), substr(card_uid, 1, 50), tap_id, volume_ml, price_cents,
       0, NULL, rowid
FROM pours
WHERE rowid > (SELECT max(rowid) FROM pours) - ?1 AND status = 'new'
)sql";
// The status is `held` because a `new` row would block the tap. Naming legacy_status makes the
// statement fail before adoption, when nobody would send the row.
constexpr std::string_view sql_append_refusal = R"sql(
INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, price_cents,
                   price_per_ml_at_pour, status, legacy_status)
VALUES (?1 || ?2, upper(substr(?2, 1, 8)), ?3, ?4, 0, 0, 0, 0.0, 'held', NULL)
)sql";

struct UnchargedColumn {
    enum { client_tx_id, card_uid, tap_id, volume_ml, price_cents, quarantined, recorded_at, seq };
};

void apply_clock_notes(
    UnchargedPour& pour, Seq seq, const std::vector<BootClock>& notes, const std::string& this_boot
) {
    const auto boots = boots_between(notes, seq, seq);
    if (boots.empty() || !pour.recorded_us) {
        return;
    }
    const wire::Boot& boot = boots.back();
    pour.clock_unreliable = !boot.synchronized && boot.boot_id != this_boot;
    for (const auto& step : boot.steps) {
        if (step.after_seq >= seq) {
            *pour.recorded_us += step.delta_ms * 1'000;
        }
    }
}

}  // namespace

bool has_adopted_columns(Database& database) {
    return has_column(database, "pours", "legacy_status");
}

std::vector<UnchargedPour> read_uncharged(Database& database) {
    const bool adopted = has_adopted_columns(database);
    const auto notes = adopted ? std::make_optional(read_boots(database)) : std::nullopt;
    const std::string this_boot = boot_id();
    auto row = database.prepare(adopted ? sql_uncharged : sql_uncharged_before_adoption);
    row.bind(1, uncharged_window_rows);
    std::vector<UnchargedPour> pours;
    while (row.step()) {
        UnchargedPour& pour = pours.emplace_back();
        pour.client_tx_id = row.text(UnchargedColumn::client_tx_id);
        pour.card_uid = row.text(UnchargedColumn::card_uid);
        pour.tap_id = row.integer(UnchargedColumn::tap_id);
        const Value volume = row.value(UnchargedColumn::volume_ml);
        pour.volume_ml = whole_number(&volume).value_or(row.integer(UnchargedColumn::volume_ml));
        pour.price_cents = row.integer(UnchargedColumn::price_cents);
        pour.quarantined = row.integer(UnchargedColumn::quarantined) != 0;
        pour.recorded_us = parse_timestamp_us(row.text(UnchargedColumn::recorded_at));
        if (notes) {
            apply_clock_notes(pour, row.integer(UnchargedColumn::seq), *notes, this_boot);
        }
    }
    return pours;
}

void append_refusal(Database& database, const std::string& card_uid, std::int64_t tap_id) {
    // A row that is sent and then lost in a power cut would look like a fork of the journal.
    database.exec("PRAGMA synchronous=FULL");
    auto insert = database.prepare(sql_append_refusal);
    insert.bind(1, refusal_id_prefix).bind(2, make_uuid()).bind(3, card_uid).bind(4, tap_id);
    Transaction transaction(database);
    insert.run();
    transaction.commit();
}

}  // namespace tapline::journal
