#include "central/ops/rollback/carrier.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/settings.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/ops/rollback/carry_flows.hpp"
#include "central/ops/rollback/carry_own_tables.hpp"
#include "central/ops/rollback/external_write_tracker.hpp"
#include "central/ops/rollback/table_policy.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr const char* visits = "public.visits";

/// The backend edits these rows in its daily work: a shift closes, and a flow grows.
constexpr std::string_view edited_tables[] = {"public.shifts", flows_table};

// $1 transaction_id
constexpr std::string_view paid_in_sql =
    "SELECT t.guest_id, (sum(t.amount) * 100)::bigint FROM unnest($1::uuid[]) AS i "
    "JOIN public.transactions t ON t.transaction_id = i GROUP BY t.guest_id";

// $1 a table as somebody wrote it
constexpr std::string_view fit_sql =
    "SELECT EXISTS (SELECT FROM pg_constraint k WHERE k.conrelid = c.oid AND k.contype = 'p') "
    "FROM pg_class c WHERE c.oid = to_regclass($1)";

// $1 tables as somebody wrote them -> as SQL has their names, those that others refer to first.
// Pours and tapline's own tables come along by themselves.
constexpr std::string_view carried_tables_sql = R"sql(
WITH RECURSIVE wanted AS (
    SELECT DISTINCT c.oid, format('%I.%I', n.nspname, c.relname) AS name
    FROM unnest($1::text[]) AS i JOIN pg_class c ON c.oid = to_regclass(i) JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname <> 'tapline' AND c.oid IS DISTINCT FROM to_regclass('public.pours')),
deep AS (
    SELECT oid, 0 AS depth FROM wanted
    UNION
    SELECT k.conrelid, d.depth + 1 FROM deep d
    JOIN pg_constraint k ON k.contype = 'f' AND k.confrelid = d.oid AND k.conrelid <> d.oid
    JOIN wanted w ON w.oid = k.conrelid WHERE d.depth < 10)
SELECT w.name FROM wanted w JOIN deep d USING (oid) GROUP BY w.name ORDER BY max(d.depth), w.name
)sql";

// $1 tables -> the others that refer to them, also indirectly
constexpr std::string_view referring_tables_sql = R"sql(
WITH RECURSIVE given (oid) AS (SELECT to_regclass(i)::oid FROM unnest($1::text[]) AS i),
below (oid) AS (
    SELECT oid FROM given
    UNION
    SELECT k.conrelid FROM below b JOIN pg_constraint k ON k.contype = 'f' AND k.confrelid = b.oid AND k.conparentid = 0)
SELECT (pg_identify_object('pg_class'::regclass, t.oid, 0)).identity FROM (TABLE below EXCEPT TABLE given) t
)sql";

/// Balances are carried with their top-ups, so the ledgers that explain them must be carried too.
std::vector<std::string> dependent_tables(pg::Session& copy, const ChangeEffects& effects) {
    const std::string settled = pg::array_literal(own_settled_tables(copy));
    auto tables = pg::first_column(copy.query(referring_tables_sql, settled));
    const WritesByTable by_change = by_table(copy, effects.writes);
    std::erase_if(tables, [&](const std::string& table) {
        const auto writes = by_change.find(table);
        if (writes == by_change.end()) {
            return false;
        }
        const auto columns = pg::shared_table(copy, copy, table).columns;
        return writes->second.inserts_or_deletes ||
               std::ranges::find_first_of(columns, writes->second.updated) != columns.end();
    });
    return tables;
}

/// The tables that settling only reads. They say who holds a card, which keg is on a tap and what
/// it costs, so the next pour needs their present values.
std::vector<std::string> lookup_tables(pg::Session& copy, const ChangeEffects& effects) {
    const bar::Rules& rules = *bar::choose_rules(copy).rules;
    const auto facts = sql::EffectResolver(copy).resolve(bar::analysis_of(rules.facts));
    const auto settled = own_settled_tables(copy);
    WritesByTable by_change = by_table(copy, effects.writes);
    std::vector<std::string> tables;
    for (const sql::Name& name : facts.reads) {
        for (const std::string& table : tables_called(copy, name)) {
            if (!settled.contains(table) && !by_change[table].inserts_or_deletes) {
                tables.push_back(table);
            }
        }
    }
    return tables;
}

std::vector<std::string> in_order(pg::Session& copy, const std::vector<std::string>& tables) {
    return pg::first_column(copy.query(carried_tables_sql, tables));
}

/// Whether the change has made euros cents, or the like: new rows would come along a hundredfold.
/// Rows that both have tell it.
bool has_other_numbers(
    pg::Session& failed, pg::Session& copy, const pg::SharedTable& table, bool is_written
) {
    std::vector<std::string> values;
    for (const std::string& column : is_written ? table.numbers : table.remade) {
        if (!is_settled(table.name, column)) {
            values.push_back(fmt::format("trim_scale(t.{}::numeric)", column));
        } else if (std::ranges::contains(table.remade, column)) {
            return true;
        }
    }
    if (values.empty() || table.key.empty()) {
        return false;
    }
    const auto keys = pg::sample_keys(copy, table);
    const auto differing = pg::count_differing(failed, copy, table, values, keys);
    return differing * 2 > static_cast<std::int64_t>(keys.size());
}

/// Settling has released locks since the backup, whatever else the change wrote into the visits.
void carry_locks(pg::Session& failed, pg::Session& copy, const std::optional<std::string>& since) {
    const pg::SharedTable table = pg::shared_table(failed, copy, visits);
    for (const std::string& column : table.columns) {
        if (is_settled(visits, column)) {
            pg::update_rows(
                failed,
                copy,
                table,
                fmt::format("{0} = r.{0}", column),
                fmt::format("t.{0} IS DISTINCT FROM r.{0}", column),
                since
            );
        }
    }
}

void carry_histories(
    pg::Session& failed,
    pg::Session& copy,
    const ChangeEffects& effects,
    const std::optional<std::string>& since
) {
    for (const TablePolicy& policy : table_policies()) {
        if (policy.action != OnRestore::history) {
            continue;
        }
        const char* name = policy.table;
        // If the change converted a history, its newer entries are in the new unit.
        const auto converts = [name](const sql::Write& write) {
            return write.kind == sql::Write::Kind::update && write.table.text() == name;
        };
        if (std::string_view(name) == "tapline.price_history" &&
            std::ranges::any_of(effects.writes, converts)) {
            continue;
        }
        std::ignore = pg::add_new_rows(failed, copy, pg::shared_table(failed, copy, name), since);
        pg::pass_sequences(copy, name);
    }
    // `gap close` moves a change back in time, which gives it another primary key.
    for (const char* name : {"tapline.tap_keg_history", "tapline.price_history"}) {
        copy.run(fmt::format(
            "DELETE FROM {0} WHERE (change_id, changed_at) IN (SELECT change_id, max(changed_at) "
            "FROM {0} GROUP BY change_id HAVING count(*) > 1)",
            name
        ));
    }
}

/// ["x"] -> x, of a key of one uuid
std::string only_part(const std::string& key) {
    return parse_json<Json>(key).at(0).get<std::string>();
}

void add_payments(
    pg::Session& copy, const std::vector<std::string>& keys, settle::TakenOver& before
) {
    const std::string ids = pg::array_literal(keys, only_part);
    for (const pg::Row row : copy.query(paid_in_sql, ids)) {
        if (const std::string guest(row.text(0)); !before.guests.contains(guest)) {
            before.paid_in_cents[guest] += row.integer(1);
        }
    }
}

}  // namespace

Json to_json(const CarriedSince& carried) {
    if (!carried.any) {
        return {};
    }
    return {
        {"pours", carried.pours},
        {"charged", settle::money_text(carried.charged_cents)},
        {"added", carried.added},
        {"set", carried.set}};
}

CarriedSince carried_from(const Json& json) {
    CarriedSince carried;
    if (json.is_null()) {
        return carried;
    }
    carried.any = true;
    carried.pours = json.at("pours").get<std::int64_t>();
    // "46793.24"
    std::string charged = json.at("charged").get<std::string>();
    std::erase(charged, '.');
    carried.charged_cents = std::stoll(charged);
    json.at("added").get_to(carried.added);
    json.at("set").get_to(carried.set);
    return carried;
}

void check_carry(pg::Session& session, const std::vector<std::string>& tables) {
    const std::vector<std::string> usual = Settings().carry;
    for (const std::string& table : tables) {
        if (std::ranges::contains(usual, table)) {
            continue;  // not every bar has all of them
        }
        const auto refuse = [&table](std::string_view why, const std::string& hint) {
            throw Error(
                ErrorKind::usage,
                "bad_carry",
                fmt::format("`carry` in the settings names {}, which {}", table, why),
                hint
            );
        };
        try {
            const pg::Result found = session.query(fit_sql, table);
            if (found.empty()) {
                // From PostgreSQL 16 on, to_regclass() doesn't reject a malformed name.
                session.query("SELECT parse_ident($1)", table);
            }
            if (found.empty() || !found[0].boolean(0)) {
                refuse(
                    found.empty() ? "doesn't exist" : "isn't a table with a primary key",
                    "a restore couldn't carry its new rows over; remove it from `carry`"
                );
            }
        } catch (const Error& error) {
            // invalid_name, invalid_parameter_value
            if (error.sqlstate() != pg::sqlstate::invalid_name &&
                error.sqlstate() != pg::sqlstate::invalid_parameter_value) {
                throw;
            }
            refuse(
                "isn't a valid name",
                "quote names that contain capitals or spaces: 'public.\"Odd Name\"'"
            );
        }
    }
}

std::vector<std::string> Carrier::carry_new_rows(
    pg::Session& failed, pg::Session& copy, const std::string& name
) {
    const pg::SharedTable table = pg::shared_table(failed, copy, name);
    if (table.key.empty()) {
        reasons_[name] =
            pg::shared_table(copy, copy, name).key.empty()
                ? "rows of a table without a primary key can't be carried over"
                : "new rows can't be carried over: the change replaced the table or its key";
        return {};
    }
    if (has_other_numbers(failed, copy, table, is_written(writes_, name))) {
        reasons_[name] = "new rows can't be carried over: the change converted its numeric values";
        return {};
    }
    const auto [added, left, why] = pg::add_new_rows(failed, copy, table, since_);
    if (left > 0) {
        reasons_.try_emplace(
            name,
            fmt::format(
                "{} of {} new rows can't be carried over, the first: {}",
                left,
                left + static_cast<std::int64_t>(added.size()),
                why
            )
        );
    }
    if (added.empty()) {
        return {};
    }
    carried_.added[name] += static_cast<std::int64_t>(added.size());
    keys_[name].insert(keys_[name].end(), added.begin(), added.end());
    pg::pass_sequences(copy, name);
    return added;
}

void Carrier::carry_edits(pg::Session& failed, pg::Session& copy, const std::string& name) {
    const pg::SharedTable table = pg::shared_table(failed, copy, name);
    const auto rewritten = by_table(copy, effects_.writes)[name].updated;
    std::vector<std::string> columns = table.columns;
    std::erase_if(columns, [&](const std::string& column) {
        return std::ranges::contains(table.key, column) ||
               std::ranges::contains(table.converted, column) ||
               std::ranges::contains(rewritten, column);
    });
    if (columns.empty() || table.key.empty() || effects_.may_write_anything) {
        return;
    }
    const std::string values = fmt::format("ROW(r.{})", joined(columns, ", r."));
    const std::int64_t rows = pg::update_rows(
        failed,
        copy,
        table,
        fmt::format("({}) = {}", joined(columns), values),
        fmt::format("ROW(t.{})::text <> {}::text", joined(columns, ", t."), values),
        since_
    );
    if (rows > 0) {
        carried_.set[name] += rows;
    }
}

settle::Carried Carrier::carry_standard_tables(pg::Session& failed, pg::Session& copy) {
    settle::drop_open_pours(copy);
    if (is_written(writes_, visits)) {
        carry_locks(failed, copy, since_);
    } else {
        // A guest has one open visit: the old one has to end before the next comes along.
        static_cast<void>(settle::carry_states(failed, copy, visits, since_));
    }
    settle::TakenOver before;
    FlowDeduction flows(copy);
    for (const std::string& name : in_order(copy, tables_)) {
        // Edits come first, because only one shift may be open.
        if (std::ranges::contains(edited_tables, name)) {
            carry_edits(failed, copy, name);
        }
        const std::vector<std::string> added = carry_new_rows(failed, copy, name);
        if (added.empty()) {
            continue;
        }
        if (name == "public.transactions") {
            add_payments(copy, added, before);
        } else if (name == "public.guests" || name == "public.kegs") {
            auto& whole = name == "public.guests" ? before.guests : before.kegs;
            for (const std::string& key : added) {
                whole.insert(only_part(key));
            }
        }
    }
    carry_histories(failed, copy, effects_, since_);
    settle::Carried pours = settle::carry_pours(failed, copy, before, pours_);
    flows.deduct(failed, copy, before.kegs);
    for (const char* table : settle::tables_with_states) {
        const std::int64_t rows =
            is_written(writes_, table) ? 0 : settle::carry_states(failed, copy, table, since_);
        if (rows > 0) {
            carried_.set[table] += rows;
        }
    }
    return pours;
}

std::optional<settle::Carried> Carrier::try_settled_tables(pg::Session& failed, pg::Session& copy) {
    const auto before = std::tuple(carried_, reasons_, keys_);
    try {
        const pg::Savepoint closes_cursors(failed);
        pg::Savepoint attempt(copy);
        const auto tables = plan_own_tables(failed, copy, effects_, live_rules_);
        for (const OwnTable& table : tables) {
            if (!table.is_settled) {
                carry_new_rows(failed, copy, table.shared.name);
            } else if (const auto rows = insert_all_rows(failed, copy, table, since_); rows > 0) {
                carried_.added[table.shared.name] += rows;
            }
        }
        for (const OwnTable& table : tables) {
            pg::sync_columns(failed, copy, table.shared, table.synced, since_);
        }
        settle::Carried pours = carry_receipts(failed, copy, since_);
        attempt.release();
        return pours;
    } catch (const Error& error) {
        if (error.code() != not_carried_code && !pg::breaks_a_rule(error)) {
            throw;
        }
        std::tie(carried_, reasons_, keys_) = before;
        resend_reason_ = strip_error_detail(error.what());
        pours_ = settle::Pours::sent_again;
        return std::nullopt;
    }
}

settle::Carried Carrier::carry_own_tables(pg::Session& failed, pg::Session& copy) {
    const auto pours =
        pours_ == settle::Pours::taken ? try_settled_tables(failed, copy) : std::nullopt;
    const auto resent = pours ? std::set<std::string>() : own_settled_tables(copy);
    for (const std::string& name : resent) {
        reasons_[name] = "not carried over, because pours are sent again: " + resend_reason_;
    }
    auto tables = pours ? dependent_tables(copy, effects_) : std::vector<std::string>();
    tables.insert(tables.end(), tables_.begin(), tables_.end());
    for (const std::string& name : in_order(copy, tables)) {
        if (!resent.contains(name)) {
            carry_new_rows(failed, copy, name);
        }
    }
    if (pours) {
        for (const std::string& name : lookup_tables(copy, effects_)) {
            carry_edits(failed, copy, name);
        }
    }
    carry_histories(failed, copy, effects_, since_);
    return pours ? *pours : settle::carry_pours(failed, copy, {}, settle::Pours::sent_again);
}

std::vector<std::string> Carrier::carry(pg::Session& failed, pg::Session& copy) {
    std::string snapshot = pg::snapshot_of(failed);
    // A table of the bar's own design may have a name that we know, and mean something else.
    settle::Carried pours =
        has_own_tables(copy) ? carry_own_tables(failed, copy) : carry_standard_tables(failed, copy);
    values_.carry(failed, copy, since_);
    carried_.any = true;
    carried_.pours += pours.pours;
    carried_.charged_cents += pours.charged_cents;
    since_ = std::move(snapshot);
    return std::move(pours.again);
}

bool Carrier::is_still_true(pg::Session& failed, pg::Session& copy) const {
    return std::all_of(keys_.begin(), keys_.end(), [&](const auto& each) {
        const auto& [name, keys] = each;
        const pg::SharedTable table = pg::shared_table(failed, copy, name);
        std::vector<std::string> values;
        for (const std::string& column : table.columns) {
            if (!is_settled(name, column)) {
                values.push_back("t." + column);
            }
        }
        return pg::count_differing(failed, copy, table, values, keys) == 0;
    });
}

}  // namespace tapline::change
