#include "central/ops/rollback/carry_own_tables.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

// $1 tables -> each column of their foreign keys, and of those of their ancestors
constexpr std::string_view references_sql = R"sql(
WITH RECURSIVE needed (oid) AS (
    SELECT to_regclass(i)::oid FROM unnest($1::text[]) AS i
    UNION
    SELECT k.confrelid FROM needed n JOIN pg_constraint k ON k.contype = 'f' AND k.conrelid = n.oid AND k.conparentid = 0)
SELECT (pg_identify_object('pg_class'::regclass, k.conrelid, 0)).identity,
    (pg_identify_object('pg_class'::regclass, k.confrelid, 0)).identity, quote_ident(a.attname), NOT a.attnotnull
FROM needed n JOIN pg_constraint k ON k.contype = 'f' AND k.conrelid = n.oid AND k.conparentid = 0
JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
)sql";

struct Reference {
    std::string table;
    std::string parent;
    std::string column;
    bool is_nullable = false;
};

// $1 tables, $2 names of functions -> the bar's code that runs when a pour is settled
constexpr std::string_view settling_code_sql = R"sql(
SELECT concat_ws(' ', p.proname, t.tgtype, t.tgargs, p.prosrc, pg_get_function_sqlbody(p.oid))
FROM pg_proc p LEFT JOIN pg_trigger t ON t.tgfoid = p.oid AND t.tgrelid IN (SELECT to_regclass(i) FROM unnest($1::text[]) AS i)
WHERE (t.oid IS NOT NULL OR p.proname = ANY ($2::name[]))
    AND p.pronamespace::regnamespace::text !~ '^(pg_catalog|tapline(_rekey[0-9]+)?)$'
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
ORDER BY 1
)sql";

constexpr std::string_view identities_sql =
    "SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = to_regclass($1) AND "
    "attidentity = 'a'";

[[noreturn]] void refuse_to_carry(const std::string& why) {
    throw Error(ErrorKind::refused, not_carried_code, why, "");
}

/// New rules may follow a rename or a wider key, and may store more columns of a pour.
bool charges_alike(const bar::Rules& before, const bar::Rules& now, const ChangeEffects& effects) {
    const auto normalised = [&effects](const bar::SqlStatement& section) {
        std::string text = section.sql;
        for (const Rename& rename : effects.renames) {
            const std::string& former = rename.column.empty() ? rename.table.name : rename.column;
            text = sql::replace_name(text, {"", former}, sql::quote(rename.new_name));
        }
        return sql::replace_name(
            sql::replace_name(text, {"", "int"}, "bigint"), {"", "integer"}, "bigint"
        );
    };
    const auto is_same = [&](bar::SqlStatement bar::Rules::*section) {
        return normalised(before.*section) == normalised(now.*section);
    };
    const auto only_books = [&](bar::SqlStatement bar::Rules::*section) {
        const auto& old_writes = bar::analysis_of(before.*section).writes;
        const auto& writes = bar::analysis_of(now.*section).writes;
        return old_writes.size() == 1 && writes.size() == 1 &&
               writes[0].table.may_be(old_writes[0].table);
    };
    return is_same(&bar::Rules::charge) && is_same(&bar::Rules::draw) &&
           is_same(&bar::Rules::pours) &&
           (is_same(&bar::Rules::book) || only_books(&bar::Rules::book)) &&
           (is_same(&bar::Rules::fill) || only_books(&bar::Rules::fill));
}

OwnTable describe_own_table(
    pg::Session& failed,
    pg::Session& copy,
    const std::string& name,
    const TableWrites& by_change,
    const TableWrites* by_rules
) {
    OwnTable table{pg::shared_table(failed, copy, name), by_rules != nullptr};
    const pg::SharedTable& shared = table.shared;
    if (by_change.inserts_or_deletes ||
        std::ranges::find_first_of(shared.key, by_change.updated) != shared.key.end()) {
        refuse_to_carry("the change inserted, deleted or renumbered rows of " + name);
    }
    if (by_rules == nullptr) {
        return table;
    }
    if (shared.key.empty()) {
        refuse_to_carry(name + " has no key that both databases share");
    }
    const auto identities = pg::first_column(copy.query(identities_sql, name));
    for (const std::string& column : shared.columns) {
        const bool is_rewritten = std::ranges::contains(by_change.updated, column) ||
                                  std::ranges::contains(shared.converted, column);
        if (is_rewritten && std::ranges::contains(shared.numbers, column)) {
            refuse_to_carry(fmt::format("the change rewrote {}.{}", name, column));
        }
        if (!is_rewritten && !std::ranges::contains(shared.key, column) &&
            !std::ranges::contains(identities, column)) {
            table.synced.push_back(column);
        }
    }
    for (const std::string& column : by_rules->inserted) {
        if (!std::ranges::contains(shared.columns, column)) {
            refuse_to_carry(fmt::format("the change dropped {}.{}", name, column));
        }
    }
    for (const std::string& column : by_rules->updated) {
        if (!std::ranges::contains(table.synced, column)) {
            refuse_to_carry(fmt::format("the change rewrote or dropped {}.{}", name, column));
        }
    }
    return table;
}

std::vector<OwnTable> parents_first(
    std::map<std::string, OwnTable> tables, std::vector<Reference> references
) {
    // 0 if the table is ready, 1 if its open references can be postponed, and 2 if they can't.
    const auto rank = [&references](const auto& entry) {
        int worst = 0;
        for (const Reference& reference : references) {
            if (reference.table == entry.first && reference.parent != entry.first) {
                worst = std::max(worst, reference.is_nullable && entry.second.is_settled ? 1 : 2);
            }
        }
        return worst;
    };
    std::vector<OwnTable> ordered;
    while (!tables.empty()) {
        auto next = tables.extract(std::ranges::min_element(tables, {}, rank));
        OwnTable& table = ordered.emplace_back(std::move(next.mapped()));
        for (const Reference& reference : references) {
            if (reference.table == next.key() && reference.is_nullable &&
                std::ranges::contains(table.synced, reference.column)) {
                table.postponed.push_back(reference.column);
            }
        }
        std::erase_if(references, [&next](const Reference& each) {
            return each.parent == next.key();
        });
    }
    return ordered;
}

}  // namespace

const bar::Rules* find_rules(pg::Session& session) {
    try {
        const bar::Situation situation = bar::inspect_schema(session);
        return bar::readable(situation.rules, situation.schema);
    } catch (const Error& error) {
        // Broken rules may be the reason for the rollback.
        if (error.code() != "bad_rules" && error.kind() != ErrorKind::pg) {
            throw;
        }
        return nullptr;
    }
}

std::vector<OwnTable> plan_own_tables(
    pg::Session& failed,
    pg::Session& copy,
    const ChangeEffects& effects,
    const bar::Rules* live_rules
) {
    const bar::Rules& rules = *bar::choose_rules(copy).rules;
    sql::StatementInfo settling;
    for (const bar::SqlStatement* section : bar::sections_of(rules)) {
        settling.add(bar::analysis_of(*section));
    }
    settling = sql::EffectResolver(copy).resolve(settling);
    if (effects.may_write_anything || settling.may_write_anything) {
        refuse_to_carry(fmt::format(
            "tapline can't tell what {} writes",
            effects.may_write_anything ? "the change" : "settling"
        ));
    }
    WritesByTable by_change = by_table(copy, effects.writes);
    std::map<std::string, OwnTable> tables;
    pg::ArrayBuilder names, functions;
    for (const auto& [name, by_rules] : by_table(copy, settling.writes)) {
        tables.emplace(name, describe_own_table(failed, copy, name, by_change[name], &by_rules));
        names.text(name);
    }
    for (const sql::Name& call : settling.calls) {
        functions.text(call.name);
    }
    if ((live_rules != nullptr && !charges_alike(rules, *live_rules, effects)) ||
        pg::first_column(failed.query(settling_code_sql, names, functions)) !=
            pg::first_column(copy.query(settling_code_sql, names, functions))) {
        refuse_to_carry("the rules, triggers or functions that charge a pour have changed");
    }
    auto references = pg::decode_all<Reference>(copy.query(references_sql, names));
    for (const Reference& reference : references) {
        if (const std::string& name = reference.parent; !tables.contains(name)) {
            tables.emplace(name, describe_own_table(failed, copy, name, by_change[name], nullptr));
        }
    }
    return parents_first(std::move(tables), std::move(references));
}

std::int64_t insert_all_rows(
    pg::Session& failed,
    pg::Session& copy,
    const OwnTable& table,
    const std::optional<std::string>& since
) {
    pg::SharedTable shared = table.shared;
    std::vector<std::string> synced = table.synced;
    for (const std::string& column : table.postponed) {
        std::erase(shared.columns, column);
        std::erase(synced, column);
    }
    pg::NewRows rows = pg::add_new_rows(failed, copy, shared, since);
    std::size_t count = rows.added.size();
    if (rows.left > 0) {
        // An older row may have given up a unique value that a new row now has.
        pg::sync_columns(failed, copy, shared, synced, since);
        rows = pg::add_new_rows(failed, copy, shared, since);
        count += rows.added.size();
    }
    if (rows.left > 0) {
        refuse_to_carry(fmt::format("a new row of {} doesn't fit: {}", shared.name, rows.why));
    }
    if (count > 0) {
        pg::pass_sequences(copy, shared.name);
    }
    return static_cast<std::int64_t>(count);
}

settle::Carried carry_receipts(
    pg::Session& failed, pg::Session& copy, const std::optional<std::string>& since
) {
    for (const char* name : adjustment_tables) {
        insert_all_rows(failed, copy, {pg::shared_table(failed, copy, name)}, since);
    }
    OwnTable receipts{pg::shared_table(failed, copy, "tapline.receipt")};
    // Beside a bar's own tables, receipts have no primary key.
    receipts.shared.key = {"journal_id", "epoch", "seq"};
    receipts.shared.key_types = {"uuid", "bigint", "bigint"};
    const std::int64_t before_cents = charged_cents(copy);
    const std::int64_t pours = insert_all_rows(failed, copy, receipts, since);
    return {pours, charged_cents(copy) - before_cents, {}};
}

}  // namespace tapline::change
