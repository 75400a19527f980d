#include "central/ingest/settle/recovery/carry.hpp"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/recovery/carry_adjustments.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view cursors_sql = "SELECT journal_id, epoch, cursor FROM tapline.cursor";

// $1 journal_id, $2 epoch, $3 cursor of the backup. Pours beyond it, and those that an operator has
// let out of the quarantine, from wherever they stand.
constexpr std::string_view settled_since_sql = R"sql(
SELECT r.pour_id, r.journal_id FROM tapline.cursor c
LEFT JOIN unnest($1::uuid[], $2::bigint[], $3::bigint[]) AS k(journal_id, epoch, cursor)
    ON k.journal_id = c.journal_id AND k.epoch = c.epoch
JOIN tapline.receipt r ON r.journal_id = c.journal_id AND r.epoch = c.epoch AND r.seq > coalesce(k.cursor, 0)
UNION
SELECT r.pour_id, r.journal_id FROM tapline.quarantine_decision d JOIN tapline.receipt r ON r.pour_id = d.pour_id
)sql";

// The same parameters -> journals with pours since the backup that the bar had booked itself: they
// were not charged, and are in quarantine only if that booking was in doubt.
constexpr std::string_view booked_by_bar_sql = R"sql(
SELECT DISTINCT c.journal_id FROM tapline.cursor c
LEFT JOIN unnest($1::uuid[], $2::bigint[], $3::bigint[]) AS k(journal_id, epoch, cursor)
    ON k.journal_id = c.journal_id AND k.epoch = c.epoch
WHERE c.cursor - coalesce(k.cursor, 0) > (SELECT count(*) FROM (
    SELECT r.seq FROM tapline.receipt r WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch AND r.seq > coalesce(k.cursor, 0)
    UNION
    SELECT q.seq FROM tapline.quarantine q WHERE q.journal_id = c.journal_id AND q.epoch = c.epoch AND q.seq > coalesce(k.cursor, 0)
        AND q.code NOT IN ('booking_ambiguous', 'booking_volume_differs')) s)
)sql";
constexpr std::string_view rows_of_bar_sql =
    " FROM public.pours p WHERE p.volume_ml > 0 AND p.amount_charged > 0"
    " AND NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id::text = p.pour_id::text)";

// Keys have whatever type the bar gives them.
constexpr std::string_view missing_sql =
    "SELECT i FROM unnest(coalesce($1, ARRAY[(NULL::tapline.receipt).pour_id])) AS i "
    "WHERE NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id = i)";

constexpr std::string_view whole_sql = R"sql(
SELECT json_build_object('pour', p.*, 'receipt', r.*)::text, r.pour_id, r.guest_id, r.keg_id, r.volume_ml,
    (r.amount * 100)::bigint, (extract(epoch FROM coalesce(r.corrected_at, r.recorded_at, r.settled_at)) * 1000000)::bigint,
    r.flags
FROM unnest($1::uuid[]) AS i JOIN tapline.receipt r ON r.pour_id = i JOIN public.pours p ON p.pour_id = i
)sql";

struct CarriedPourRow {
    std::string_view json;
    std::string_view pour_id;
    Sale sale;
    std::int64_t poured_us = 0;
    Flags flags = 0;
};

// $1 pour_id of those that stay behind
constexpr std::string_view behind_sql = R"sql(
SELECT r.guest_id, r.keg_id, r.volume_ml, (r.amount * 100)::bigint
FROM unnest($1::uuid[]) AS i JOIN tapline.receipt r ON r.pour_id = i
)sql";

constexpr std::string_view has_open_pours_sql =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.pours')"
    " AND attname = 'sync_status' AND NOT attisdropped)";

/// So many in a row: the tables differ too much, if a column that must be there is gone.
constexpr std::size_t most_in_vain = 3'000;

/// Of the guests or kegs that pours were charged to, those that are there: a program of the bar may
/// have put their pours to another one since.
template <class Value>
void keep_known(
    pg::Session& session, std::string_view known_sql, std::map<std::string, Value>& changes
) {
    if (changes.empty()) {
        return;
    }
    pg::ArrayBuilder ids;
    for (const auto& [id, change] : changes) {
        ids.text(id);
    }
    std::map<std::string, Value> known;
    for (const pg::Row row : session.query(known_sql, ids)) {
        known.insert(changes.extract(std::string(row.text(0))));
    }
    changes = std::move(known);
}

/// Empty: the change has made something else of the bar's pours, or they are in a table of its own.
/// None of them fits then, and all are sent again.
std::string insert_sql(pg::Session& from, pg::Session& to) {
    const pg::SharedTable pours = pg::shared_table(from, to, "public.pours");
    if (!std::ranges::contains(pours.columns, "pour_id")) {
        return {};
    }
    return fmt::format(
        "WITH given AS MATERIALIZED (SELECT j::json AS j FROM unnest($1::text[]) AS j), poured AS "
        "({} ON CONFLICT DO NOTHING RETURNING pour_id) {} WHERE r.pour_id IN (SELECT pour_id FROM "
        "poured) RETURNING pour_id",
        pg::insert_sql(pours, "given", "j -> 'pour'"),
        pg::insert_sql(pg::shared_table(from, to, "tapline.receipt"), "given", "j -> 'receipt'")
    );
}

/// For a pour that the bar had booked before the backup, and that got its receipt afterwards. The
/// copy has its row and its charge already. Empty if the rows can't be compared.
std::string insert_receipt_sql(pg::Session& from, pg::Session& to) {
    const pg::SharedTable pours = pg::shared_table(from, to, "public.pours");
    for (const std::string_view column :
         {"pour_id", "client_tx_id", "volume_ml", "amount_charged"}) {
        if (!std::ranges::contains(pours.columns, column) ||
            std::ranges::contains(pours.retyped, column)) {
            return {};
        }
    }
    return fmt::format(
        R"sql(
WITH given AS MATERIALIZED (SELECT j::json AS j FROM unnest($1::text[]) AS j),
claimed AS (
    UPDATE public.pours p SET client_tx_id = j -> 'pour' ->> 'client_tx_id'
    FROM given, json_populate_record(NULL::tapline.receipt, j -> 'receipt') b
    WHERE p.pour_id = b.pour_id AND (p.volume_ml, p.amount_charged) = (b.volume_ml, b.amount) RETURNING p.pour_id)
{} WHERE r.pour_id IN (SELECT pour_id FROM claimed) RETURNING pour_id)sql",
        pg::insert_sql(pg::shared_table(from, to, "tapline.receipt"), "given", "j -> 'receipt'")
    );
}

class Carrying {
  public:
    Carrying(pg::Session& from, pg::Session& to, const TakenOver& before, Pours pours)
        : from_(from),
          to_(to),
          before_(before),
          corrections_(from, to),
          insert_(pours == Pours::taken ? insert_sql(from, to) : std::string()) {
        for (const auto& [guest_id, cents] : before.paid_in_cents) {
            cents_[guest_id] -= cents;
        }
    }

    void take(const pg::Result& page) {
        pg::ArrayBuilder ids;
        for (const pg::Row row : page) {
            ids.text(row.text(0));
        }
        std::unordered_set<std::string> lacking;
        pg::ArrayBuilder wanted;
        for (const pg::Row row : to_.query(missing_sql, ids)) {
            const std::string& pour_id = *lacking.emplace(row.text(0)).first;
            if (!corrections_.blocks(pour_id)) {
                wanted.text(pour_id);
            }
        }
        if (lacking.empty()) {
            return;
        }
        // Each row is tried alone by then.
        const bool hopeless = insert_.empty() || in_vain_ >= most_in_vain;
        const pg::Result found = hopeless ? pg::Result() : from_.query(whole_sql, wanted);
        std::vector<std::string> rows;
        std::unordered_map<std::string_view, CarriedPourRow> by_id;
        for (const auto& pour : pg::decode_all<CarriedPourRow>(found)) {
            rows.emplace_back(pour.json);
            by_id[pour.pour_id] = pour;
        }
        const auto done = pg::insert_what_fits(to_, insert_, rows);
        for (const std::string& pour_id : done) {
            add(by_id.at(pour_id));
            lacking.erase(pour_id);
        }
        take_receipts_of_bookings(by_id, lacking);
        in_vain_ = done.empty() ? in_vain_ + rows.size() : 0;
        pg::ArrayBuilder behind;
        for (const pg::Row row : page) {
            if (lacking.contains(std::string(row.text(0)))) {
                again_.emplace(row.text(1));
                behind.text(row.text(0));
            }
        }
        if (!behind.empty() && !(before_.guests.empty() && before_.kegs.empty())) {
            give_back(from_.query(behind_sql, behind));
        }
    }

    /// Rows that the bar has booked since the backup, by hand say, stay behind. Their pours have to
    /// be sent again, or nobody would pay for them. cursors: of the backup.
    void leave_rows_of_bar(const pg::Params& cursors) {
        const pg::SharedTable pours = pg::shared_table(from_, to_, "public.pours");
        bool comparable = true;
        for (const std::string_view column :
             {"pour_id", "guest_id", "keg_id", "volume_ml", "amount_charged"}) {
            comparable = comparable && std::ranges::contains(pours.columns, column) &&
                         !std::ranges::contains(pours.retyped, column);
        }
        const pg::Result journals = from_.exec_params(booked_by_bar_sql, cursors);
        const auto count = [](pg::Session& session) {
            return session.run(fmt::format("SELECT count(*){}", rows_of_bar_sql))[0].integer(0);
        };
        if (!journals.empty() && (!comparable || count(from_) > count(to_))) {
            for (const pg::Row row : journals) {
                again_.emplace(row.text(0));
            }
        }
        pg::ArrayBuilder whole;
        for (const auto* ids : {&before_.guests, &before_.kegs}) {
            for (const std::string& id : *ids) {
                whole.text(id);
            }
        }
        if (comparable && !whole.empty()) {
            give_back(from_.query(
                fmt::format(
                    "SELECT p.guest_id, p.keg_id, p.volume_ml, (p.amount_charged * 100)::bigint{} "
                    "AND (p.guest_id = ANY($1::uuid[]) OR p.keg_id = ANY($1::uuid[]))",
                    rows_of_bar_sql
                ),
                whole
            ));
        }
    }

    Carried finish() {
        corrections_.carry([this](const CarriedAdjustment& adjustment) {
            if (adjustment.is_carried) {
                charge(adjustment.taken, adjustment.at_us);
            } else {
                give_back(adjustment.taken);
            }
        });
        std::erase_if(cents_, [](const auto& each) { return each.second == 0; });
        std::erase_if(draws_, [](const auto& each) { return each.second.volume_ml == 0; });
        keep_known(
            to_, "SELECT guest_id FROM public.guests WHERE guest_id = ANY($1::uuid[])", cents_
        );
        keep_known(to_, "SELECT keg_id FROM public.kegs WHERE keg_id = ANY($1::uuid[])", draws_);
        const bar::Rules& rules = *bar::choose_rules(to_).rules;
        bar::with_settings(to_, [&] {
            draw_kegs(to_, rules, draws_);
            charge_guests(to_, rules, cents_);
        });
        carried_.again.assign(again_.begin(), again_.end());
        carry_write_offs(from_, to_, carried_.again, before_.kegs);
        return std::move(carried_);
    }

  private:
    void take_receipts_of_bookings(
        const std::unordered_map<std::string_view, CarriedPourRow>& pours,
        std::unordered_set<std::string>& lacking
    ) {
        std::vector<std::string> rows;
        for (const auto& [pour_id, pour] : pours) {
            if ((pour.flags & flags_booked_by_bar) != 0 && lacking.contains(std::string(pour_id))) {
                rows.emplace_back(pour.json);
            }
        }
        const std::string insert = rows.empty() ? "" : insert_receipt_sql(from_, to_);
        if (!insert.empty()) {
            for (const std::string& pour_id : pg::insert_what_fits(to_, insert, rows)) {
                lacking.erase(pour_id);
            }
        }
    }

    void add(const CarriedPourRow& pour) {
        ++carried_.pours;
        carried_.charged_cents += pour.sale.amount_cents;
        charge(pour.sale, pour.poured_us);
    }

    void charge(const Sale& sale, std::int64_t at_us) {
        const auto& [guest_id, keg_id, volume_ml, cents] = sale;
        if (!before_.guests.contains(guest_id)) {
            cents_[guest_id] += cents;
        }
        if (!before_.kegs.contains(keg_id)) {
            Draw& draw = draws_[keg_id];
            draw.volume_ml += volume_ml;
            draw.last_us = std::max(draw.last_us, at_us);
        }
    }

    /// Their devices send them again, and they are charged then.
    void give_back(const pg::Result& behind) {
        for (const Sale& sale : pg::decode_all<Sale>(behind)) {
            give_back(sale);
        }
    }

    void give_back(const Sale& sale) {
        if (before_.guests.contains(sale.guest_id)) {
            cents_[sale.guest_id] -= sale.amount_cents;
        }
        if (before_.kegs.contains(sale.keg_id)) {
            draws_[sale.keg_id].volume_ml -= sale.volume_ml;
        }
    }

    pg::Session& from_;
    pg::Session& to_;
    const TakenOver& before_;
    CorrectionCarrier corrections_;
    std::string insert_;
    std::map<std::string, std::int64_t> cents_;
    std::map<std::string, Draw> draws_;
    std::set<std::string> again_;
    std::size_t in_vain_ = 0;
    Carried carried_;
};

}  // namespace

void drop_open_pours(pg::Session& session) {
    if (session.run(has_open_pours_sql)[0].boolean(0)) {
        session.run("DELETE FROM public.pours WHERE sync_status = 'pending_sync'");
    }
}

Carried carry_pours(pg::Session& from, pg::Session& to, const TakenOver& before, Pours pours) {
    pg::ArrayBuilder journals, epochs, cursors;
    for (const pg::Row row : to.run(cursors_sql)) {
        journals.plain(row.text(0));
        epochs.integer(row.integer(1));
        cursors.integer(row.integer(2));
    }
    pg::Params params;
    params.add(journals);
    params.add(epochs);
    params.add(cursors);
    Carrying carrying(from, to, before, pours);
    pg::read_pages(from, settled_since_sql, params, [&](const pg::Result& page) {
        carrying.take(page);
    });
    carrying.leave_rows_of_bar(params);
    pg::pass_sequences(to, "public.pours");
    return carrying.finish();
}

std::int64_t carry_states(
    pg::Session& from,
    pg::Session& to,
    const std::string& table,
    const std::optional<std::string>& since
) {
    static const std::map<std::string_view, std::vector<std::string_view>> columns{
        {"public.guests", {"is_active"}},
        {"public.cards", {"guest_id", "status"}},
        {"public.kegs", {"status", "finished_at"}},
        {"public.taps", {"keg_id", "status"}},
        {"public.visits",
         {"card_uid",
          "status",
          "closed_at",
          "closed_reason",
          "active_tap_id",
          "lock_set_at",
          "card_returned",
          "operational_status",
          "returned_at",
          "returned_by",
          "return_method"}}};
    const pg::SharedTable shared = pg::shared_table(from, to, table);
    // A column that the change has made another type may have other words in it.
    const auto is_same = [&shared](std::string_view column) {
        return std::ranges::contains(shared.columns, column) &&
               !std::ranges::contains(shared.retyped, column);
    };
    std::vector<std::string> set, where;
    for (const std::string_view column : columns.at(table)) {
        if (is_same(column)) {
            set.push_back(fmt::format("{0} = r.{0}", column));
            where.push_back(fmt::format("t.{0} IS DISTINCT FROM r.{0}", column));
        }
    }
    if (set.empty()) {
        return 0;
    }
    const std::string all = joined(set);
    const std::string differs = "(" + joined(where, " OR ") + ")";
    std::int64_t changed = 0;
    if (table == "public.taps" && is_same("keg_id")) {
        // Two taps may have exchanged their kegs, and no keg is on two.
        const std::string bare = "r.keg_id IS NULL AND " + differs;
        changed = pg::update_rows(from, to, shared, all, bare, since);
        pg::update_rows(from, to, shared, "keg_id = NULL", "t.keg_id <> r.keg_id", since);
    }
    return changed + pg::update_rows(from, to, shared, all, differs, since);
}

}  // namespace tapline::settle
