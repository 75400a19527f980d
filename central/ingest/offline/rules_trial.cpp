#include "central/ingest/offline/rules_trial.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/indexes.hpp"
#include "central/db/sql/text.hpp"
#include "central/ingest/pours/correction.hpp"
#include "central/ingest/reconcile/books.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/rows.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::offline {

namespace {

using settle::Charge;
using settle::Facts;
using settle::money_text;
using settle::SettleRow;

constexpr const char* trial_controller = "tapline-trial";
constexpr std::string_view unknown_card = "no such card";
constexpr std::int64_t unknown_tap = 32'767;
constexpr std::string_view reads_rows_sql = "SELECT has_table_privilege($1::text, 'SELECT')";
constexpr std::string_view ids_sql =
    "SELECT gen_random_uuid(), gen_random_uuid(), gen_random_uuid(), gen_random_uuid(),"
    " to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS.MS\"Z\"')";
// What the bar's triggers see of a settling transaction (t0003, note_balance).
constexpr std::string_view settling_sql = "SET LOCAL tapline.settling = 'on'";
constexpr std::string_view parameters_sql =
    "SELECT cardinality(parameter_types) FROM pg_prepared_statements WHERE name = 'tapline_trial'";
// $1 a table; rows that this transaction has put into it. A partitioned one counts none.
constexpr std::string_view inserted_sql =
    "SELECT coalesce(pg_stat_get_xact_tuples_inserted(to_regclass($1)), 0)";

std::int64_t now_ms() {
    return system_clock().now_utc().time_since_epoch().count();
}

/// Pours of now, as a tap would write them: two that are settled, and one that only asks what the
/// tables say then.
wire::Batch batch_of(pg::Session& session, const TrialPour& pour) {
    wire::Batch batch;
    std::array<std::string, 3> ids;
    std::string recorded_at;
    pg::decode_into(session.run(ids_sql)[0], batch.journal_id, ids[0], ids[1], ids[2], recorded_at);
    batch.revision = "j0001";
    batch.first_seq = 1;
    for (const std::string& id : ids) {
        RawPour row;
        row.seq = ++batch.last_seq;
        row.columns = {
            {"card_uid", Text{pour.card_uid}},
            {"client_tx_id", Text{id}},
            {"duration_ms", std::int64_t{0}},
            {"recorded_at", Text{recorded_at}},
            {"tail_volume_ml", std::int64_t{0}},
            {"tap_id", pour.tap_id},
            {"volume_ml", pour.volume_ml}};
        batch.hash = next_hash(batch.hash, row);
        batch.rows.push_back(std::move(row));
    }
    batch.boots.push_back({"trial", 1, true, {}});
    batch.clock = {now_ms(), "trial"};
    return batch;
}

std::vector<SettleRow> rows_of(const settle::Prepared& prepared) {
    std::vector<SettleRow> rows(prepared.rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        rows[i].journal_id = &prepared.batch.journal_id;
        rows[i].epoch = prepared.batch.epoch;
        rows[i].revision = &prepared.batch.revision;
        rows[i].raw = &prepared.batch.rows[i];
        rows[i].hash = &prepared.rows[i].hash;
        rows[i].pour = &prepared.rows[i].pour;
        rows[i].time = &prepared.rows[i].time;
    }
    return rows;
}

/// Prepares each section separately, so that an error can name it.
void check_sections(pg::Session& session, const bar::Rules& rules, Trial& trial) {
    for (const bar::SqlStatement* text : bar::sections_of(rules)) {
        const auto section = text->section;
        pg::Savepoint savepoint(session);
        try {
            session.run("PREPARE tapline_trial AS " + text->sql);
            const auto parameters = static_cast<int>(session.integer(parameters_sql));
            session.run("DEALLOCATE tapline_trial");
            if (const auto wrong = bar::wrong_parameters(*text, parameters); !wrong.empty()) {
                trial.faults.push_back(fmt::format("section `{}`: {}", section, wrong));
            }
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::unreachable) {
                throw;
            }
            trial.faults.push_back(fmt::format("section `{}`: {}", section, error.what()));
        }
    }
}

std::int64_t inserted(pg::Session& session, const bar::Rules& rules) {
    return session.integer(inserted_sql, sql::quote(bar::pour_insert(rules).table));
}

/// Measured flow adds up to more than a keg should hold, so its last pours take it below zero.
void check_empty_keg(
    pg::Session& session, const bar::Rules& rules, const settle::Keg& keg, Trial& trial
) {
    const pg::Savepoint savepoint(session);
    pg::ArrayBuilder kegs, volumes, times;
    kegs.text(keg.keg_id);
    volumes.integer(std::max<std::int64_t>(keg.volume_ml, 0) + 1);
    times.timestamp_us(now_ms() * 1'000);
    try {
        session.exec(rules.draw, kegs, volumes, times);
    } catch (const Error& error) {
        if (error.sqlstate() != pg::sqlstate::check_violation) {
            throw;
        }
        trial.seen.push_back(fmt::format(
            "note: a keg's volume can't be negative here, so the last pours of each keg will wait "
            "in quarantine: {}",
            error.what()
        ));
    }
}

/// How `facts` gives a pour back that `book` has just written.
std::string describe_mismatch(const CleanPour& pour, const settle::ExistingPour& existing) {
    if (existing.volume_ml != pour.volume_ml) {
        return fmt::format(
            "the pour has {} ml, but is read back with {}: volumes must be kept to the millilitre",
            pour.volume_ml,
            existing.volume_ml
        );
    }
    if (existing.tap_id != pour.tap_id) {
        return fmt::format(
            "the pour has tap {}, but is read back with tap {}", pour.tap_id, existing.tap_id
        );
    }
    return fmt::format(
        "the pour has card {}, but is read back with card {}", pour.card_uid, existing.card_uid
    );
}

void report_facts(const TrialPour& pour, const Facts& facts, Trial& trial) {
    if (!facts.card_uid) {
        trial.faults.push_back(fmt::format("`facts` finds no card {}", pour.card_uid));
    } else if (!facts.holder) {
        trial.faults.push_back(
            fmt::format("`facts` finds no paying account for card {}", pour.card_uid)
        );
    } else if (facts.is_free) {
        trial.seen.emplace_back("these rules have no section `charge`, so they only record pours");
    } else {
        trial.seen.push_back(fmt::format(
            "card {}: account {} pays, and its balance is {}",
            *facts.card_uid,
            facts.holder->guest_id,
            money_text(facts.holder->balance_cents)
        ));
    }
    if (!facts.tap_status) {
        trial.faults.push_back(fmt::format("`facts` finds no tap {}", pour.tap_id));
    } else if (!facts.keg) {
        trial.faults.push_back(fmt::format(
            "`facts` finds no {} on tap {}",
            facts.keg_has_no_price ? "price for the keg" : "keg",
            pour.tap_id
        ));
    } else if (!facts.is_free) {
        trial.seen.push_back(fmt::format(
            "tap {}: keg {} with {} ml, at {} a litre",
            pour.tap_id,
            facts.keg->keg_id,
            facts.keg->volume_ml,
            money_text(facts.keg->price_cents_per_liter)
        ));
    }
}

/// What the tables must say after two pours, by the same question that settling asks.
void compare(
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const Facts& before,
    const std::vector<Facts>& after,
    Trial& trial
) {
    std::int64_t cents = 0;
    std::int64_t volume_ml = 0;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto& charge = std::get<Charge>(rows[i].outcome.decision);
        cents += charge.amount_cents;
        volume_ml += charge.volume_ml;
        if (!after[i].existing) {
            trial.faults.emplace_back(
                "`facts` doesn't find a pour by its id after `book` wrote it: it would be charged "
                "twice"
            );
            return;
        }
        const auto same = settle::compare_existing(rows[i].pour->value(), *after[i].existing);
        if (std::holds_alternative<Rejection>(same)) {
            trial.faults.push_back(
                "`book` or `facts` mixes up columns: " +
                describe_mismatch(rows[i].pour->value(), *after[i].existing)
            );
        } else if (after[i].existing->pour_id != rows[i].outcome.pour_id) {
            trial.faults.push_back(fmt::format(
                "`book` returns the key {} for the pour, but `facts` returns {}",
                rows[i].outcome.pour_id,
                after[i].existing->pour_id
            ));
        }
    }
    const Facts& now = after.back();
    if (!now.holder || now.holder->balance_cents != before.holder->balance_cents - cents) {
        trial.faults.push_back(fmt::format(
            "two pours cost {}, and `charge` changed the balance from {} to {}, which should be {}",
            money_text(cents),
            money_text(before.holder->balance_cents),
            now.holder ? money_text(now.holder->balance_cents) : "nothing",
            money_text(before.holder->balance_cents - cents)
        ));
    }
    if (!rules.draw.empty() && now.keg && now.keg->keg_id == before.keg->keg_id &&
        now.keg->volume_ml != before.keg->volume_ml - volume_ml) {
        trial.faults.push_back(fmt::format(
            "two pours were {} ml, and `draw` changed the keg from {} ml to {} ml, which should be "
            "{}",
            volume_ml,
            before.keg->volume_ml,
            now.keg->volume_ml,
            before.keg->volume_ml - volume_ml
        ));
    }
    if (trial.faults.empty() && rules.charges()) {
        trial.seen.push_back(fmt::format(
            "two pours of {} ml cost {}. Their keys are {} and {}. The balance is now {}{}",
            volume_ml / 2,
            money_text(cents),
            rows[0].outcome.pour_id,
            rows[1].outcome.pour_id,
            money_text(now.holder->balance_cents),
            rules.draw.empty()
                ? ""
                : fmt::format(", and the keg has {} ml left", before.keg->volume_ml - volume_ml)
        ));
    }
}

/// A join that finds two would let the order of the rows say who pays.
void check_one_row_per_pour(
    pg::Session& session, const bar::Rules& rules, const std::vector<SettleRow>& rows, Trial& trial
) {
    pg::ArrayBuilder ids, cards, taps, times;
    for (const SettleRow& row : rows) {
        const auto& pour = row.pour->value();
        ids.text(pour.client_tx_id);
        cards.text(pour.card_uid);
        taps.integer(pour.tap_id);
        times.timestamp_us(row.time->assignment_us());
    }
    const int found = session.exec(rules.facts, ids, cards, taps, times).rows();
    if (found != static_cast<int>(rows.size())) {
        trial.faults.push_back(fmt::format(
            "`facts` gives {} rows for {} pours: a JOIN finds several cards, taps or kegs, or "
            "leaves one out",
            found,
            rows.size()
        ));
    }
}

/// A row that an inner JOIN drops would blame the card, also when the tap or its keg is missing.
void check_unknown_card_and_tap(
    pg::Session& session, const bar::Rules& rules, const TrialPour& pour, Trial& trial
) {
    pg::ArrayBuilder ids, cards, taps, times;
    for (const bool card_is_known : {false, true}) {
        ids.text(std::string_view(trial_controller));
        cards.text(card_is_known ? pour.card_uid : std::string(unknown_card));
        taps.integer(card_is_known ? unknown_tap : pour.tap_id);
        times.timestamp_us(now_ms() * 1'000);
    }
    if (session.exec(rules.facts, ids, cards, taps, times).rows() < 2) {
        trial.faults.emplace_back(
            "`facts` gives no row for a pour whose card or tap is unknown: use LEFT JOIN for every "
            "table, and no WHERE"
        );
    }
}

/// The role of `serve` may settle pours, but may not read whole rows or run `pours`.
bool reads_whole_rows(pg::Session& session, const bar::Rules& rules) {
    return session.boolean(reads_rows_sql, sql::quote(bar::pour_insert(rules).table));
}

/// What nobody but its owner can judge. The column of the id is the one that ON CONFLICT names.
void show_row(pg::Session& session, const bar::Rules& rules, const CleanPour& pour, Trial& trial) {
    const sql::Write insert = bar::pour_insert(rules);
    if (!insert.has_on_conflict) {
        trial.faults.emplace_back(
            "`book` has no ON CONFLICT (column of the pour's id) DO NOTHING: a pour that arrives "
            "twice at the same time would fail"
        );
        return;
    }
    if (insert.conflict_column.empty()) {
        return;
    }
    const pg::Result found = session.query(
        fmt::format(
            "SELECT to_json(t)::text FROM {} t WHERE t.{} = $1",
            sql::quote(insert.table),
            sql::quote(insert.conflict_column)
        ),
        pour.client_tx_id
    );
    for (const pg::Row row : found) {
        trial.seen.push_back(fmt::format("the row of the first pour: {}", row.text(0)));
    }
}

std::string fault_of_pours(const reconcile::Books& books, const SettleRow& row) {
    const auto& charge = std::get<Charge>(row.outcome.decision);
    const pg::Result found = books.query(
        "WITH {bar} SELECT p.tap_id IS NOT DISTINCT FROM $2::int"
        " AND p.guest_id IS NOT DISTINCT FROM $3::{key}"
        " AND coalesce(p.keg_id, $4::{key}) = $4::{key} AND p.volume_ml = $5::int"
        " AND p.amount * 100 = $6::bigint FROM bar_pours p WHERE p.pour_id = $1::{key}",
        row.outcome.pour_id,
        row.pour->value().tap_id,
        charge.guest_id,
        charge.keg_id,
        charge.volume_ml,
        charge.amount_cents
    );
    if (found.empty()) {
        return "`pours` doesn't return a pour that `book` has written";
    }
    if (found[0].boolean(0)) {
        return {};
    }
    return fmt::format(
        "`pours` should give tap {}, payer {}, keg {}, {} ml and {} for a test pour, but doesn't. "
        "Either `book` writes other values, or `pours` mixes up its columns: key, tap, payer, keg, "
        "ml, money, when it was poured, when the row was made",
        row.pour->value().tap_id,
        charge.guest_id,
        charge.keg_id,
        charge.volume_ml,
        money_text(charge.amount_cents)
    );
}

/// Checks that `reconcile` would read the pours correctly.
void check_pours_section(
    pg::Session& session, const bar::Rules& rules, const std::vector<SettleRow>& rows, Trial& trial
) {
    if (rules.pours.empty()) {
        return;
    }
    try {
        for (const SettleRow& row : rows) {
            const std::string fault = fault_of_pours(reconcile::Books(session), row);
            if (!fault.empty()) {
                trial.faults.emplace_back(fault);
                return;
            }
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        trial.faults.push_back(fmt::format("section `pours`: {}", error.what()));
    }
}

/// Voids the first pour. Rules that can't do so may still settle, so that is only a note. A void
/// that succeeds without a refund is a fault. `probe` is a pour that hasn't been settled.
void check_voiding(
    pg::Session& session,
    const bar::Rules& rules,
    const SettleRow& row,
    const SettleRow& probe,
    Trial& trial
) {
    if (!bar::built_in_text(rules.name).empty()) {
        return;
    }
    const auto balance_cents = [&] {
        return settle::find_facts(session, {probe})
            .facts.front()
            .holder.value_or(settle::Holder())
            .balance_cents;
    };
    pours::CorrectionRequest request;
    request.id = pours::to_string(pours::ReceiptId{*row.journal_id, row.epoch, row.raw->seq});
    request.kind = pours::CorrectionKind::void_pour;
    request.reason = "trial";
    const pg::Savepoint savepoint(session);
    try {
        const std::int64_t before_cents = balance_cents();
        const auto effect = pours::apply_correction(pours::Store(session, rules), request);
        const std::int64_t refund_cents = balance_cents() - before_cents;
        const std::string text = "voiding the first pour refunds " + money_text(refund_cents);
        if (refund_cents == effect.pour.charge.amount_cents) {
            trial.seen.push_back(text);
        } else {
            trial.faults.push_back(
                text + ", not its amount: `charge` must accept a negative amount"
            );
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        if (error.code() != "hold" && error.code() != "missing_grants") {
            trial.seen.push_back(fmt::format(
                "note: `pours void` won't work (docs/reference/pours.md): {}", error.what()
            ));
        }
    }
}

/// Indexes affect only speed, so nothing here is a fault.
void note_missing_indexes(pg::Session& session, const bar::Rules& rules, Trial& trial) {
    try {
        for (const bar::MissingIndex& index : bar::find_missing_indexes(session, rules)) {
            trial.seen.push_back("note: " + bar::missing_index_text(index));
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        trial.seen.push_back(
            fmt::format("note: the `Index` lines can't be checked: {}", error.what())
        );
    }
}

bool all_charged(const std::vector<SettleRow>& rows, Trial& trial) {
    for (const SettleRow& row : rows) {
        if (const auto* rejection = std::get_if<Rejection>(&row.outcome.decision)) {
            trial.faults.push_back(fmt::format("{}: {}", rejection->code, rejection->detail));
            return false;
        }
        if (!std::holds_alternative<Charge>(row.outcome.decision)) {
            trial.faults.emplace_back(
                "`book` inserts a pour but doesn't return it, so nobody would be charged: "
                "RETURNING must give the pour's id first, and then its key"
            );
            return false;
        }
    }
    return true;
}

void settle_twice(
    pg::Session& session, const TrialPour& pour, const settle::Prepared& prepared, Trial& trial
) {
    const std::vector<SettleRow> all = rows_of(prepared);
    check_one_row_per_pour(session, *bar::choose_rules(session).rules, all, trial);
    if (!trial.faults.empty()) {
        return;
    }
    const Facts before = settle::find_facts(session, all).facts.back();
    report_facts(pour, before, trial);
    check_unknown_card_and_tap(session, *bar::choose_rules(session).rules, pour, trial);
    if (!trial.faults.empty()) {
        return;
    }
    session.run(settling_sql);
    std::vector<SettleRow> rows(all.begin(), all.end() - 1);
    const bar::Rules& rules_used = *bar::choose_rules(session).rules;
    const std::int64_t there = inserted(session, rules_used);
    // A rehearsal runs in a restored copy, whose gap must not hold the test pours back.
    settle::settle_rows(session, rows, {.guess_uncertain = true});
    if (!all_charged(rows, trial)) {
        return;
    }
    const std::int64_t written = inserted(session, rules_used) - there;
    if (written > static_cast<std::int64_t>(rows.size())) {
        trial.faults.push_back(fmt::format(
            "`book` wrote {} for two pours into {}",
            counted(written, "row"),
            bar::pour_insert(rules_used).table.text()
        ));
    }
    compare(rules_used, rows, before, settle::find_facts(session, all).facts, trial);
    const bool reads = reads_whole_rows(session, rules_used);
    if (trial.faults.empty() && reads) {
        check_pours_section(session, rules_used, rows, trial);
    }
    if (trial.faults.empty() && reads) {
        show_row(session, rules_used, rows[0].pour->value(), trial);
        check_voiding(session, rules_used, rows[0], all.back(), trial);
    }
    if (trial.faults.empty() && !rules_used.draw.empty()) {
        check_empty_keg(session, rules_used, *before.keg, trial);
    }
}

}  // namespace

Trial try_rules(pg::Session& session, const TrialPour& pour) {
    Trial trial;
    const pg::Savepoint savepoint(session);
    try {
        bar::forget_rules();
        const bar::Rules& rules = *bar::use_rules(session).rules;
        trial.rules = rules.name;
        check_sections(session, rules, trial);
        if (!trial.faults.empty()) {
            return trial;
        }
        bar::require_pour_insert(rules);
        const auto prepared =
            settle::prepare(trial_controller, batch_of(session, pour), now_ms() * 1'000);
        if (!prepared) {
            trial.faults.push_back(prepared.error().detail);
            return trial;
        }
        settle_twice(session, pour, *prepared, trial);
        if (trial.faults.empty()) {
            note_missing_indexes(session, rules, trial);
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        trial.faults.emplace_back(error.what());
    }
    return trial;
}

}  // namespace tapline::offline
