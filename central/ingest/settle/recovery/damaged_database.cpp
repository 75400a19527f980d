#include "central/ingest/settle/recovery/damaged_database.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

namespace {

struct HistoryColumns {
    const char* subject;
    const char* key;
    const char* value;
    const char* table;
};

constexpr HistoryColumns lost_histories[] = {
    {"cards", "card_uid", "new_guest_id", "card_guest_history"},
    {"kegs", "tap_id", "new_keg_id", "tap_keg_history"},
    {"prices",
     "beverage_id",
     "(nullif(new_price_per_liter, 'NaN') * 100)::bigint",
     "price_history"},
    {"balances",
     "subject_id",
     "CASE subject WHEN 'guest' THEN nullif((new_value - coalesce(old_value, 0)) * 100, 0)::bigint "
     "END",
     "balance_change"},
};

// $1 and $2 the period, $3 limit. The gap's start is cut to its second.
constexpr std::string_view lost_changes_sql = R"sql(
SELECT {0}::text, ({1})::text, (extract(epoch FROM changed_at) * 1000000)::bigint FROM tapline.{2}
WHERE changed_at BETWEEN $1::timestamptz AND $2::timestamptz + interval '1 second' AND {1} IS NOT NULL
ORDER BY changed_at LIMIT $3::bigint
)sql";

// $1 gap_id. A tap that lacks central's last pour continues in a new epoch, from a later one.
constexpr std::string_view pruned_pours_sql = R"sql(
SELECT j.controller, g.after_seq + 1, min(c.start_seq)
FROM tapline.gap_journal g JOIN tapline.journal j USING (journal_id)
JOIN tapline.cursor c ON c.journal_id = g.journal_id AND c.epoch > g.epoch
WHERE g.gap_id = $1::bigint GROUP BY g.journal_id, j.controller, g.after_seq HAVING min(c.start_seq) > g.after_seq ORDER BY 1, 2
)sql";

}  // namespace

std::string damaged_name_of(const std::string& database) {
    constexpr std::size_t room_bytes = 50;  // of PostgreSQL's 63
    return utf8_prefix(database, room_bytes) + "_damaged";
}

std::vector<std::string> list_damaged_databases(pg::Session& session) {
    return pg::first_column(session.query(
        "SELECT datname FROM pg_database WHERE starts_with(datname, $1) ORDER BY length(datname) "
        "DESC,"
        " datname DESC LIMIT 5",
        damaged_name_of(session.text("SELECT current_database()"))
    ));
}

std::vector<EnteredChange> read_lost_changes(pg::Session& damaged, const Gap& gap) {
    std::vector<EnteredChange> changes;
    for (const auto& [subject, key, value, table] : lost_histories) {
        try {
            const std::string sql = fmt::format(lost_changes_sql, key, value, table);
            for (const pg::Row row :
                 damaged.query(sql, gap.lost_from, gap.lost_until, max_lost_changes)) {
                EnteredChange& change = changes.emplace_back(subject);
                pg::decode_into(row, change.key, change.value, change.entered_us);
            }
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::pg) {
                throw;
            }
        }
    }
    std::ranges::stable_sort(changes, {}, &EnteredChange::entered_us);
    return changes;
}

std::vector<PrunedPours> list_pruned_pours(pg::Session& session, const Gap& gap) {
    return pg::decode_all<PrunedPours>(session.query(pruned_pours_sql, gap.id));
}

}  // namespace tapline::settle
