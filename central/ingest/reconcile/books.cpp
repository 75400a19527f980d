#include "central/ingest/reconcile/books.hpp"

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

// Keys of the bar are uuids beside its own revisions, and texts beside tables of somebody's own.
constexpr std::string_view key_type_sql =
    "SELECT format_type(a.atttypid, NULL) FROM pg_attribute a"
    " WHERE a.attrelid = 'tapline.receipt'::regclass AND a.attname = 'pour_id'";

struct Table {
    bar::SqlStatement bar::Rules::*text;
    std::string_view name;
    std::string_view columns;  ///< as the rules give them, with their types
};

constexpr Table tables[] = {
    {&bar::Rules::accounts,
     "bar_accounts (subject, id, name, value)",
     "f.a::text, f.b::{key}, f.c::text, f.d::bigint FROM ({section}\n) AS f (a, b, c, d)"},
    {&bar::Rules::pours,
     "bar_pours (pour_id, tap_id, guest_id, keg_id, volume_ml, amount, poured_at, created_at)",
     "f.a::{key}, f.b::int, f.c::{key}, f.d::{key}, f.e::int, f.f::numeric, f.g::timestamptz, "
     "f.h::timestamptz FROM ({section}\n) AS f (a, b, c, d, e, f, g, h)"},
    {&bar::Rules::changes,
     "bar_changes (subject, account, id, kind, changed_at, effect)",
     "f.a::text, f.b::{key}, f.c::{key}, f.d::text, f.e::timestamptz, f.f::bigint "
     "FROM ({section}\n) AS f (a, b, c, d, e, f)"},
    {&bar::Rules::beers,
     "bar_beers (keg_id, beverage_id, name, price_per_liter)",
     "f.a::{key}, f.b::{key}, f.c::text, f.d::numeric FROM ({section}\n) AS f (a, b, c, d)"},
    {&bar::Rules::shifts,
     "bar_shifts (shift_id, opened_at, closed_at, reported_at)",
     "f.a::text, f.b::timestamptz, f.c::timestamptz, f.d::timestamptz "
     "FROM ({section}\n) AS f (a, b, c, d)"},
};

constexpr std::string_view closed_through_sql = R"sql(
SELECT to_char(max(p.ends_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') FROM tapline.period p
)sql";

// A pending row from a closed period may be booked by hand later, which sets its poured_at.
constexpr std::string_view derived_tables_sql = R"sql(,
charges AS NOT MATERIALIZED (
    SELECT r.pour_id, r.journal_id, r.epoch, r.seq, r.time_quality, r.recorded_at, r.corrected_at, r.settled_at, r.flags,
        coalesce(c.new_guest_id::{key}, r.guest_id) AS guest_id, coalesce(c.new_keg_id::{key}, r.keg_id) AS keg_id,
        coalesce(c.new_volume_ml, r.volume_ml) AS volume_ml, coalesce(c.new_amount, r.amount) AS amount
    FROM tapline.receipt r LEFT JOIN (
        SELECT DISTINCT ON (k.journal_id, k.epoch, k.seq) k.* FROM tapline.correction k
        ORDER BY k.journal_id, k.epoch, k.seq, k.number DESC) c USING (journal_id, epoch, seq)),
own_pours AS NOT MATERIALIZED (
    SELECT p.pour_id, p.guest_id, p.keg_id, p.volume_ml, p.amount,
        CASE WHEN p.created_at <= {closed} THEN p.poured_at ELSE p.created_at END AS created_at
    FROM (
        SELECT b.pour_id, b.guest_id, b.keg_id, b.volume_ml, b.amount, b.poured_at, b.created_at FROM bar_pours b
        WHERE NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id = b.pour_id)
        UNION ALL
        SELECT e.pour_id::{key}, NULL, e.keg_id::{key}, e.volume_ml, 0, e.poured_at, e.created_at FROM tapline.erased_pour e
        WHERE NOT EXISTS (SELECT FROM bar_pours b WHERE b.pour_id = e.pour_id::{key})) p
    WHERE p.created_at > {closed} OR p.poured_at > {closed})
)sql";

const bar::Rules& rules_of(pg::Session& session) {
    const bar::Situation database = bar::inspect_schema(session);
    const bar::Rules* rules = bar::readable(database.rules, database.schema);
    if (rules == nullptr) {
        throw Error(
            ErrorKind::refused,
            "unknown_schema",
            "`reconcile` can't read the tables of this database: no settling rules fit them",
            "`tapline-central rules list` says why; check which database DATABASE_URL names"
        );
    }
    if (rules->pours.empty()) {
        throw Error(
            ErrorKind::refused,
            "own_tables",
            fmt::format(
                "`reconcile` can't read the pours of this database: its settling rules {} have no "
                "section `pours`",
                rules->name
            ),
            "docs/reference/settling.md describes that section; add it to the rules"
        );
    }
    return *rules;
}

}  // namespace

Books::Books(pg::Session& session)
    : session_(&session),
      rules_(&rules_of(session)),
      key_(session.run(key_type_sql)[0].text(0)),
      has_accounts_(key_ == "uuid" && !rules_->accounts.empty() && !rules_->changes.empty()) {
    for (const Table& table : tables) {
        if (const bar::SqlStatement& text = rules_->*(table.text); !text.empty()) {
            tables_ += fmt::format(
                "{}{} AS NOT MATERIALIZED (SELECT {})",
                tables_.empty() ? "" : ",\n",
                table.name,
                fmt::format(
                    fmt::runtime(table.columns),
                    fmt::arg("key", key_),
                    fmt::arg("section", text.sql)
                )
            );
        }
    }
    closed_through_ = session.run(closed_through_sql)[0].optional_text(0);
    tables_ += expand(derived_tables_sql);
}

void Books::require_accounts(std::string_view what) const {
    if (!has_accounts_) {
        throw Error(
            ErrorKind::refused,
            "own_tables",
            fmt::format(
                "{}, because this database has tables of its own and doesn't record other balance "
                "changes",
                what
            ),
            "`reconcile --journal all` and `--day` compare your pours with their receipts"
        );
    }
}

std::string Books::expand(std::string_view sql) const {
    // PostgreSQL formatted this time. As a constant, it lets the planner skip older receipts.
    const std::string closed =
        fmt::format("'{}'::timestamptz", closed_through_.value_or("-infinity"));
    return fmt::format(
        fmt::runtime(sql),
        fmt::arg("bar", tables_),
        fmt::arg("key", key_),
        fmt::arg("closed", closed),
        fmt::arg("open", closed_through_ ? "r.settled_at > " + closed : "true"),
        fmt::arg("booked_by_bar", fmt::format("r.flags & {} <> 0", settle::flags_booked_by_bar)),
        fmt::arg("unseen", pours::unseen_flags_sql()),
        fmt::arg("erased", fmt::format("'{}'", pours::erased_guest_id))
    );
}

}  // namespace tapline::reconcile
