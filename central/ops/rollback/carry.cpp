#include "central/ops/rollback/carry.hpp"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/compat/fleet_terms.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry_settings.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view columns_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname), quote_ident(a.attname)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated <> 'v'
WHERE c.relkind = 'r' AND n.nspname !~ '^pg_' AND n.nspname NOT IN ('information_schema', 'tapline')
    AND c.relname <> 'alembic_version' AND c.oid <> ALL ($1::oid[])
ORDER BY 1, a.attnum
)sql";
// Beside a bar's own tables the receipts hold texts, and a table `pours` isn't the one we know.
constexpr std::string_view has_receipts_sql =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('tapline.receipt') "
    "AND attname = 'pour_id' AND atttypid = 'uuid'::regtype)";
constexpr std::string_view named_tables_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND $1::name IN ('', n.nspname) AND c.relname = $2::name
)sql";
constexpr std::string_view cursors_sql = R"sql(
SELECT c.journal_id, c.epoch, c.cursor, greatest(c.prunable_through, c.was_prunable_through),
    @in_use(j) IS NOT TRUE OR NOT @in_service(k), j.controller,
    -- A card that died: its controller goes on with another one, or isn't heard any more.
    @silent(j) OR j.reported_at IS NULL OR @replaced(j),
    coalesce(to_char(j.reported_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), 'never')
FROM tapline.cursor c JOIN tapline.journal j USING (journal_id)
JOIN tapline.controller k ON k.name = j.controller
)sql";

// $1 journal_id, $2 epoch, $3 cursor of the restored copy -> pours beyond it, by journal and epoch
constexpr std::string_view beyond_sql = R"sql(
SELECT k.journal_id, k.epoch,
    (SELECT count(*) FROM tapline.receipt r WHERE r.journal_id = k.journal_id AND r.epoch = k.epoch AND r.seq > k.cursor)
    + (SELECT count(*) FROM tapline.quarantine q WHERE q.journal_id = k.journal_id AND q.epoch = k.epoch AND q.seq > k.cursor)
FROM unnest($1::uuid[], $2::bigint[], $3::bigint[]) AS k(journal_id, epoch, cursor)
)sql";

/// What a pour of now is charged by (central/ingest/settle/core/statements.hpp, find_facts).
constexpr std::string_view prices_sql =
    "SELECT coalesce(string_agg(concat_ws(' ', t.tap_id, t.keg_id, b.sell_price_per_liter), ',' "
    "ORDER BY t.tap_id), '') FROM taps t LEFT JOIN kegs k ON k.keg_id = t.keg_id "
    "LEFT JOIN beverages b ON b.beverage_id = k.beverage_id";
constexpr std::string_view charged_sql =
    "SELECT count(*), coalesce((sum(amount) * 100)::bigint, 0) FROM tapline.receipt";

/// What settling writes in tables of the bar (central/ingest/settle/core/statements.hpp).
const std::map<std::string, std::set<std::string>>& settled_columns() {
    static const std::map<std::string, std::set<std::string>> columns{
        {"public.guests", {"balance", "updated_at"}},
        {"public.kegs", {"current_volume_ml", "status", "finished_at", "updated_at"}},
        {"public.taps", {"status", "updated_at"}},
        {"public.visits", {"active_tap_id", "lock_set_at"}}};
    return columns;
}

/// Settling takes from one what it adds to the receipts, so that the sum stays.
struct Account {
    std::string_view table;
    std::string_view key;
    std::string_view column;
    std::string_view receipt_column;
};

constexpr Account accounts[] = {
    {"public.guests", "guest_id", "balance", "amount"},
    {"public.kegs", "keg_id", "current_volume_ml", "volume_ml"},
};

/// Columns of `pours` that the bar's later revisions add and that settling fills.
bool is_booked(std::string_view column) {
    constexpr std::string_view booked[] = {
        "visit_id",
        "sync_status",
        "short_id",
        "is_manual_reconcile",
        "duration_ms",
        "authorized_at",
        "synced_at"};
    return std::ranges::contains(booked, column);
}

bool has_account(const Columns& columns, const Account& account) {
    const auto table = columns.find(std::string(account.table));
    return table != columns.end() && std::ranges::contains(table->second, account.key) &&
           std::ranges::contains(table->second, account.column);
}

constexpr std::string_view not_ours =
    " WHERE NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id = t.pour_id)";
/// An authorisation is no pour yet, and settling ends it.
constexpr std::string_view not_open =
    " AND t.sync_status <> 'pending_sync' AND (t.sync_status <> 'rejected' OR t.volume_ml <> 0)";

/// Returns nullopt if a column has another name.
std::optional<std::string> prices_of(pg::Session& session) {
    try {
        pg::Savepoint savepoint(session);
        std::string prices(session.run(prices_sql)[0].text(0));
        savepoint.release();
        return prices;
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        return {};
    }
}

/// " WHERE …" for the rows that settling hasn't written; empty: all.
std::string others_rows(
    const std::string& table, const std::vector<std::string>& columns, bool receipts
) {
    return table == "public.pours" && receipts && std::ranges::contains(columns, "pour_id")
               ? fmt::format(
                     "{}{}", not_ours, std::ranges::contains(columns, "sync_status") ? not_open : ""
                 )
               : "";
}

constexpr std::string_view taken_by_receipts_sql =
    "SELECT guest_id, keg_id, volume_ml, amount FROM tapline.receipt";
constexpr std::string_view taken_by_adjustments_sql = R"sql(
UNION ALL SELECT new_guest_id::uuid, new_keg_id::uuid, new_volume_ml, new_amount FROM tapline.correction
UNION ALL SELECT old_guest_id::uuid, old_keg_id::uuid, -old_volume_ml, -old_amount FROM tapline.correction
UNION ALL SELECT NULL, keg_id::uuid, volume_ml, 0 FROM tapline.write_off
)sql";

/// A change of tapline's own revisions takes its checksums at any level.
std::string settled_join(pg::Session& session, const Account& account) {
    if (!has_receipts(session)) {
        return " CROSS JOIN (SELECT 0 AS settled) AS r";
    }
    return fmt::format(
        " LEFT JOIN (SELECT {0}, sum({1}) AS settled FROM ({2}{3}) AS taken GROUP BY {0}) AS r ON "
        "r.{0} = t.{0}",
        account.key,
        account.receipt_column,
        taken_by_receipts_sql,
        level::has(session, level::Feature::periods) ? taken_by_adjustments_sql : ""
    );
}

std::string account_sql(pg::Session& session, const Account& account) {
    return fmt::format(
        "SELECT count(*), coalesce(sum(hashtextextended(t.{0}::text || ' ' || (t.{1} + "
        "coalesce(r.settled, 0))::text, 0)), 0) FROM {2} AS t{3}",
        account.key,
        account.column,
        account.table,
        settled_join(session, account)
    );
}

std::string sum_of(
    pg::Session& session,
    const std::string& table,
    const std::vector<std::string>& columns,
    std::string_view where
) {
    if (columns.empty()) {
        return std::string(no_rows);
    }
    std::optional<pg::Savepoint> restores_settings;
    if (session.in_transaction()) {
        restores_settings.emplace(session);
    }
    const pg::Result result = session.run(fmt::format(
        "{}; SELECT count(*), coalesce(sum(hashtextextended(ROW(t.{})::text, 0)), 0) FROM ONLY {} "
        "AS t{}",
        exact_text_sql,
        joined(columns, ", t."),
        table,
        where
    ));
    return fmt::format("{}:{}", result[0].text(0), result[0].text(1));
}

/// Both in the order of `columns`.
struct Split {
    std::vector<std::string> old;
    std::vector<std::string> added;
};

Split split(
    const std::string& table,
    const std::vector<std::string>& base,
    const std::vector<std::string>& columns
) {
    Split parts;
    for (const std::string& column : columns) {
        if (!is_settled(table, column)) {
            (std::ranges::contains(base, column) ? parts.old : parts.added).push_back(column);
        }
    }
    // In one order, whatever order a restored table has them in.
    std::sort(parts.old.begin(), parts.old.end());
    return parts;
}

}  // namespace

bool is_settled(const std::string& table, const std::string& column) {
    const auto settled = settled_columns().find(table);
    return settled != settled_columns().end() && settled->second.contains(column);
}

Columns read_columns(pg::Session& session) {
    Columns columns;
    for (const pg::Row row : session.query(columns_sql, pg::read_exclusions(session).relations)) {
        columns[std::string(row.text(0))].emplace_back(row.text(1));
    }
    return columns;
}

Fingerprint fingerprint(pg::Session& session, const Columns& base, const Wanted& wanted) {
    const auto is_wanted = [&wanted](const std::string& name) { return !wanted || wanted(name); };
    const bool receipts = has_receipts(session);
    const Columns now = read_columns(session);
    Fingerprint found;
    for (const auto& [table, columns] : now) {
        const std::string where = others_rows(table, columns, receipts);
        const auto known = base.find(table);
        if (known == base.end()) {
            if (is_wanted(table)) {
                found[table] = sum_of(session, table, columns, where);
            }
            continue;
        }
        const Split parts = split(table, known->second, columns);
        if (is_wanted(table)) {
            found[table] = sum_of(session, table, parts.old, where);
        }
        for (const std::string& column : parts.added) {
            if (const std::string name = table + "." + column; is_wanted(name)) {
                const bool settled =
                    !where.empty() && now.contains("public.visits") && is_booked(column);
                const std::string rows = settled ? where + " AND" : " WHERE";
                found[name] = sum_of(
                    session, table, {column}, fmt::format("{} t.{} IS NOT NULL", rows, column)
                );
            }
        }
    }
    for (const Account& account : accounts) {
        const std::string name = fmt::format("{}.{}", account.table, account.column);
        // The change may have given it another name.
        if (has_account(base, account) && has_account(now, account) && is_wanted(name)) {
            const pg::Result result = session.run(account_sql(session, account));
            found[name] = fmt::format("{}:{}", result[0].text(0), result[0].text(1));
        }
    }
    return found;
}

std::optional<Subject> subject_of(
    pg::Session& session, const Columns& base, const std::string& name
) {
    using Kind = Subject::Kind;
    const bool receipts = has_receipts(session);
    const Columns now = read_columns(session);
    for (const auto& [table, columns] : now) {
        const std::string where = others_rows(table, columns, receipts);
        const std::string rows =
            where.empty() ? "true" : where.substr(std::string_view(" WHERE ").size());
        if (name == table) {
            return Subject{base.contains(table) ? Kind::table : Kind::new_table, table, {}, rows};
        }
        const std::string column =
            name.starts_with(table + ".") ? name.substr(table.size() + 1) : "";
        if (!std::ranges::contains(columns, column)) {
            continue;
        }
        for (const Account& account : accounts) {
            if (account.table == table && account.column == column) {
                return Subject{
                    Kind::account,
                    table,
                    column,
                    "true",
                    "coalesce(r.settled, 0)",
                    settled_join(session, account)};
            }
        }
        const bool settled = now.contains("public.visits") && is_booked(column);
        return Subject{
            Kind::new_column,
            table,
            column,
            fmt::format("{} AND t.{} IS NOT NULL", settled ? rows : "true", column)};
    }
    return std::nullopt;
}

bool was_there(const Columns& base, const std::string& name) {
    return base.contains(name) ||
           std::any_of(std::begin(accounts), std::end(accounts), [&](const Account& account) {
               return name == fmt::format("{}.{}", account.table, account.column) &&
                      has_account(base, account);
           });
}

Columns common(const Columns& base, const Columns& now) {
    Columns both;
    for (const auto& [table, columns] : base) {
        const auto found = now.find(table);
        for (const std::string& column : columns) {
            if (found == now.end() || std::ranges::contains(found->second, column)) {
                both[table].push_back(column);
            }
        }
    }
    return both;
}

std::vector<std::string> changed(const Fingerprint& before, const Fingerprint& now) {
    std::set<std::string> names;
    const auto look = [&names](const Fingerprint& one, const Fingerprint& other) {
        for (const auto& [name, sum] : one) {
            const auto found = other.find(name);
            if (found == other.end() ? sum != no_rows : sum != found->second) {
                names.insert(name);
            }
        }
    };
    look(before, now);
    look(now, before);
    return {names.begin(), names.end()};
}

std::uint64_t checksum_shift(std::string_view from, std::string_view to) {
    const auto sum_of_hashes = [](std::string_view checksum) {
        checksum.remove_prefix(checksum.find(':') + 1);
        const bool is_negative = take_prefix(checksum, "-");
        std::uint64_t sum = 0;
        for (const char digit : checksum) {
            sum = sum * 10 + static_cast<std::uint64_t>(digit - '0');
        }
        return is_negative ? 0 - sum : sum;
    };
    return sum_of_hashes(to) - sum_of_hashes(from);
}

std::vector<std::string> not_sent_again(pg::Session& failed, pg::Session& copy) {
    struct CursorRow {
        std::string journal;
        std::int64_t epoch = 0;
        std::int64_t seq = 0;
        std::int64_t prunable_seq = 0;
        bool is_retired = false;
        std::string controller;
        bool is_silent = false;
        std::string last_heard;
    };

    std::vector<std::string> lines;
    if (!has_tapline(failed)) {
        return lines;
    }
    const bool has_cursors = has_tapline(copy);
    std::map<std::pair<std::string, std::int64_t>, std::int64_t> kept;
    if (has_cursors) {
        for (const CursorRow& row :
             pg::decode_all<CursorRow>(copy.run(compat::fleet_sql(cursors_sql)))) {
            kept[{row.journal, row.epoch}] = row.seq;
        }
    }
    const auto rows = pg::decode_all<CursorRow>(failed.run(compat::fleet_sql(cursors_sql)));
    pg::ArrayBuilder journals, epochs, cursors;
    for (const CursorRow& row : rows) {
        journals.plain(row.journal);
        epochs.integer(row.epoch);
        cursors.integer(kept[{row.journal, row.epoch}]);
    }
    std::map<std::pair<std::string, std::int64_t>, std::int64_t> lacking;
    const auto count = [&](const pg::Result& found, int sign) {
        for (const pg::Row row : found) {
            lacking[{std::string(row.text(0)), row.integer(1)}] += sign * row.integer(2);
        }
    };
    count(failed.query(beyond_sql, journals, epochs, cursors), 1);
    if (has_cursors) {
        count(copy.query(beyond_sql, journals, epochs, cursors), -1);
    }
    for (const CursorRow& row : rows) {
        const std::pair journal{row.journal, row.epoch};
        const std::int64_t there = kept[journal];
        const std::string pours =
            fmt::format("{} of its pours {} to {}", lacking[journal], there + 1, row.seq);
        if (lacking[journal] <= 0) {
            continue;
        }
        if (row.prunable_seq > there) {
            lines.push_back(fmt::format(
                "{}: {} weren't carried over, and the device may have deleted pours up to {}; a "
                "later backup has those",
                row.controller,
                pours,
                row.prunable_seq
            ));
        } else if (row.is_retired) {
            lines.push_back(fmt::format(
                "{} is retired: {} won't be sent again, or else will wait in quarantine",
                row.controller,
                pours
            ));
        } else if (row.is_silent) {
            lines.push_back(fmt::format(
                "{} has a journal that was last heard at {}: {} come back only if that journal "
                "reconnects",
                row.controller,
                row.last_heard,
                pours
            ));
        }
    }
    return lines;
}

std::string charged_otherwise(pg::Session& failed, pg::Session& copy) {
    if (!has_tapline(copy)) {
        return {};
    }
    const pg::Result all = failed.run(charged_sql);
    const pg::Result kept = copy.run(charged_sql);
    const std::int64_t pours = all[0].integer(0) - kept[0].integer(0);
    const std::int64_t cents = all[0].integer(1) - kept[0].integer(1);
    // Only the rules know the prices in a bar's own tables, and only a device knows its evidence.
    if (pours > 0 && has_own_tables(copy)) {
        return fmt::format(
            "{}, charged {}, would be sent again; with --charge-again, or if a device has no "
            "evidence of the first charge, the kegs and prices of the backup apply",
            counted(pours, "pour"),
            settle::money_text(cents)
        );
    }
    const auto prices = pours > 0 ? prices_of(failed) : std::nullopt;
    return pours <= 0 || (prices && prices == prices_of(copy))
               ? ""
               : fmt::format(
                     "{}, charged {}, would be charged again with the kegs and "
                     "prices of the backup",
                     counted(pours, "pour"),
                     settle::money_text(cents)
                 );
}

bool has_tapline(pg::Session& session) {
    return level::has(session, level::Feature::settling) && !access::is_behind_head(session);
}

bool has_receipts(pg::Session& session) {
    return session.run(has_receipts_sql)[0].boolean(0);
}

bool has_own_tables(pg::Session& session) {
    return has_tapline(session) && !has_receipts(session);
}

std::set<std::string> own_settled_tables(pg::Session& session) {
    std::set<std::string> tables;
    if (has_own_tables(session)) {
        const bar::Rules& rules = *bar::choose_rules(session).rules;
        sql::StatementInfo writing;
        for (const bar::SqlStatement* section :
             {&rules.book, &rules.fill, &rules.charge, &rules.draw}) {
            writing.add(bar::analysis_of(*section));
            if (bar::analysis_of(*section).may_write_anything) {
                const auto named = tables_named_in(session, section->sql);
                tables.insert(named.begin(), named.end());
            }
        }
        // What a called function writes is written again too when a pour is sent again.
        writing.writes = sql::EffectResolver(session).resolve(writing).writes;
        for (const sql::Name& table : writing.tables()) {
            for (const pg::Row row : session.query(named_tables_sql, table.schema, table.name)) {
                tables.emplace(row.text(0));
            }
        }
    }
    return tables;
}

std::set<std::string> tables_with_resent_pours(pg::Session& failed, pg::Session& copy) {
    const auto differs = [&](const char* table) {
        const std::string count = fmt::format("SELECT count(*) FROM {}", table);
        return failed.integer(count) != copy.integer(count);
    };
    return has_own_tables(copy) &&
                   (differs("tapline.receipt") || std::ranges::any_of(adjustment_tables, differs))
               ? own_settled_tables(copy)
               : std::set<std::string>();
}

std::int64_t charged_cents(pg::Session& session) {
    return session.run(charged_sql)[0].integer(1);
}

std::int64_t decisions_since(pg::Session& failed, pg::Session& copy) {
    if (!has_tapline(copy)) {
        return 0;
    }
    constexpr std::string_view count = "SELECT count(*) FROM tapline.quarantine_decision";
    return failed.run(count)[0].integer(0) - copy.run(count)[0].integer(0);
}

void lock_writers_out(
    pg::Session& session, const Columns& tables, const std::vector<std::string>& exclusive
) {
    std::vector<std::string> names;
    for (const auto& [table, columns] : tables) {
        names.push_back(table);
    }
    if (names.empty()) {
        return;
    }
    std::string lock = fmt::format("LOCK TABLE {} IN SHARE MODE", joined(names));
    if (!exclusive.empty()) {
        lock.insert(0, fmt::format("LOCK TABLE {} IN ACCESS EXCLUSIVE MODE; ", joined(exclusive)));
    }
    constexpr std::string_view patient = "SET LOCAL lock_timeout = '20s'";
    // The bar's programs write tables in an order of their own. Letting go before PostgreSQL looks
    // for deadlocks, after 1 s, lets such a transaction finish instead of failing it or us.
    constexpr int short_tries = 10;
    for (int tries = 0; tries < short_tries; ++tries) {
        try {
            pg::Savepoint attempt(session);
            session.run(fmt::format("SET LOCAL lock_timeout = '200ms'; {}; {}", lock, patient));
            attempt.release();
            return;
        } catch (const Error& error) {
            if (error.sqlstate() != "55P03" && error.sqlstate() != "40P01") {
                throw;
            }
        }
    }
    session.run(fmt::format("{}; {}", patient, lock));
}

}  // namespace tapline::change
