#include "central/ingest/settle/recovery/carry_adjustments.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

namespace {

// A restore discards what settling wrote into a bar's own tables, and their corrections with it.
constexpr std::string_view no_own_tables_sql = R"sql(
SELECT NOT EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = 'own')
)sql";

constexpr std::string_view corrected_pours_sql =
    "SELECT pour_id, max(number) FROM tapline.correction GROUP BY pour_id";

// $1 pour_id, $2 the last correction that the restored database has
constexpr std::string_view corrected_row_sql = R"sql(
SELECT json_build_object('pour', p.*, 'corrections',
    (SELECT json_agg(c.*) FROM tapline.correction c WHERE c.pour_id = $1::text AND c.number > $2::int))::text
FROM public.pours p WHERE p.pour_id = $1::text::uuid
)sql";
constexpr std::string_view correction_effects_sql = R"sql(
SELECT e.guest_id, e.keg_id, e.volume_ml, (e.amount * 100)::bigint, (extract(epoch FROM c.created_at) * 1000000)::bigint
FROM tapline.correction c, LATERAL (VALUES (c.new_guest_id, c.new_keg_id, c.new_volume_ml, c.new_amount),
    (c.old_guest_id, c.old_keg_id, -c.old_volume_ml, -c.old_amount)) AS e(guest_id, keg_id, volume_ml, amount)
WHERE c.pour_id = $1::text AND c.number > $2::int
)sql";

// {0} the assignments, {1} the INSERT of the corrections
constexpr std::string_view copy_corrections_sql = R"sql(
WITH rewritten AS (
    UPDATE public.pours t SET {0}
    FROM unnest($1::text[]) AS given(j), json_populate_record(NULL::public.pours, given.j::json -> 'pour') AS r
    WHERE t.pour_id = r.pour_id AND EXISTS (SELECT FROM tapline.receipt k WHERE k.pour_id = t.pour_id)
    RETURNING given.j::json -> 'corrections' AS corrections)
{1} RETURNING pour_id
)sql";

constexpr std::string_view write_off_rows_sql = R"sql(
SELECT w.journal_id || encode(w.row_hash, 'hex'), w.journal_id, w.keg_id, w.volume_ml,
    (extract(epoch FROM w.written_off_at) * 1000000)::bigint, to_jsonb(w), to_jsonb(w) - 'keg_id'
FROM tapline.write_off w
)sql";

struct WriteOffRow {
    std::string key;
    std::string journal_id;
    std::string keg_id;
    Draw draw;
    std::string json;
    std::string json_without_keg;
};

/// Returns "" if the change has altered a column that a correction writes, or these are unknown.
std::string make_copy_corrections_sql(pg::Session& from, pg::Session& to) {
    const bar::Rules& rules = *bar::choose_rules(to).rules;
    std::set<std::string> columns;
    for (const auto* section : {&rules.amend, &rules.amend_visit, &rules.tell_amendment}) {
        if (!section->empty() && bar::analysis_of(*section).may_write_anything) {
            return {};
        }
        for (const auto& write : bar::analysis_of(*section).writes) {
            if (write.table.may_be({"public", "pours"})) {
                columns.insert(write.columns.begin(), write.columns.end());
            }
        }
    }
    const pg::SharedTable pours = pg::shared_table(from, to, "public.pours");
    std::vector<std::string> assignments;
    for (const std::string& column : columns) {
        if (!std::ranges::contains(pours.columns, column) ||
            std::ranges::contains(pours.remade, column)) {
            return {};
        }
        assignments.push_back(fmt::format("{0} = r.{0}", column));
    }
    if (assignments.empty() || !std::ranges::contains(pours.columns, "pour_id") ||
        std::ranges::contains(pours.retyped, "pour_id")) {
        return {};
    }
    const std::string insert = pg::insert_sql(
        pg::shared_table(from, to, "tapline.correction"),
        "rewritten, json_array_elements(corrections) AS c",
        "c"
    );
    return fmt::format(copy_corrections_sql, joined(assignments), insert);
}

void draw_carried(pg::Session& to, const std::string& keg_id, const Draw& draw) {
    const bar::Rules& rules = *bar::choose_rules(to).rules;
    bar::with_settings(to, [&] { draw_kegs(to, rules, {{keg_id, draw}}); });
}

/// Returns false if the restored database lacks the keg, or refuses the new volume.
bool try_draw(pg::Session& to, const std::string& keg_id, const Draw& draw) {
    try {
        pg::Savepoint savepoint(to);
        draw_carried(to, keg_id, draw);
        savepoint.release();
        return true;
    } catch (const Error& error) {
        if (classify(error) != Fault::row) {
            throw;
        }
        return false;
    }
}

bool has_standard_corrections(pg::Session& session) {
    return session.boolean(no_own_tables_sql);
}

}  // namespace

CorrectionCarrier::CorrectionCarrier(pg::Session& from, pg::Session& to)
    : from_(from), to_(to), has_corrections_(has_standard_corrections(from)) {
    if (has_corrections_ && has_standard_corrections(to)) {
        copy_sql_ = make_copy_corrections_sql(from, to);
    }
    if (has_corrections_ && copy_sql_.empty()) {
        for (const pg::Row row : from.run(corrected_pours_sql)) {
            blocked_.emplace(row.text(0));
        }
    }
}

void CorrectionCarrier::carry(const AdjustmentHandler& handle) {
    if (!has_corrections_) {
        return;
    }
    std::map<std::string, std::int64_t> last_restored;
    if (has_standard_corrections(to_)) {
        for (const pg::Row row : to_.run(corrected_pours_sql)) {
            last_restored.emplace(row.text(0), row.integer(1));
        }
    }
    for (const pg::Row pour : from_.run(corrected_pours_sql)) {
        const std::string pour_id(pour.text(0));
        const std::int64_t last = last_restored[pour_id];
        if (pour.integer(1) <= last) {
            continue;
        }
        CarriedAdjustment adjustment;
        if (!copy_sql_.empty()) {
            const auto rows = pg::first_column(from_.query(corrected_row_sql, pour_id, last));
            adjustment.is_carried = !pg::insert_what_fits(to_, copy_sql_, rows).empty();
        }
        for (const pg::Row row : from_.query(correction_effects_sql, pour_id, last)) {
            pg::decode_into(row, adjustment.taken, adjustment.at_us);
            handle(adjustment);
        }
    }
}

void carry_write_offs(
    pg::Session& from,
    pg::Session& to,
    const std::vector<std::string>& resending,
    const std::set<std::string>& whole_kegs
) {
    std::set<std::string> restored;
    for (const pg::Row row : to.run(write_off_rows_sql)) {
        restored.emplace(row.text(0));
    }
    const std::string insert = pg::insert_sql(
        pg::shared_table(from, to, "tapline.write_off"), "(SELECT $1::json AS j) AS given", "j"
    );
    for (const auto& row : pg::decode_all<WriteOffRow>(from.run(write_off_rows_sql))) {
        if (restored.contains(row.key)) {
            continue;
        }
        const bool is_whole = whole_kegs.contains(row.keg_id);
        if (!std::ranges::contains(resending, row.journal_id)) {
            const bool is_drawn =
                is_whole || (!row.keg_id.empty() && try_draw(to, row.keg_id, row.draw));
            to.query(insert, is_drawn ? row.json : row.json_without_keg);
        } else if (is_whole) {
            const Draw back{-row.draw.volume_ml, row.draw.last_us};
            draw_carried(to, row.keg_id, back);
        }
    }
}

}  // namespace tapline::settle
