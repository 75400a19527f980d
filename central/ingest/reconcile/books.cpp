#include "central/ingest/reconcile/books.hpp"

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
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
            "docs/settling.md describes that section; add it to the rules"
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
    return fmt::format(fmt::runtime(sql), fmt::arg("bar", tables_), fmt::arg("key", key_));
}

}  // namespace tapline::reconcile
