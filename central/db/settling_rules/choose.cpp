#include "central/db/settling_rules/choose.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/pipeline.hpp"
#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/db/settling_rules/history_triggers.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::bar {

namespace {

/// With the schema's name, and without it where search_path has the table.
constexpr std::string_view columns_sql = R"sql(
SELECT schema.prefix || c.relname || '.' || a.attname, a.attnotnull AND NOT a.atthasdef AND a.attidentity = '',
    has_column_privilege(c.oid, a.attnum, 'SELECT') IS TRUE, has_column_privilege(c.oid, a.attnum, 'INSERT') IS TRUE,
    has_column_privilege(c.oid, a.attnum, 'UPDATE') IS TRUE, a.attnotnull,
    coalesce(array_position('{bool, int2, int4, int8, float4, float8, numeric, timestamptz}'::regtype[], a.atttypid::regtype), 0)
FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
JOIN pg_namespace n ON n.oid = c.relnamespace AND n.nspname NOT IN ('pg_catalog', 'information_schema')
CROSS JOIN LATERAL (
    SELECT n.nspname || '.' AS prefix UNION ALL SELECT '' WHERE pg_table_is_visible(c.oid)) AS schema
WHERE c.relkind IN ('r', 'p', 'v', 'f')
)sql";

struct ColumnAccess {
    std::string name;
    bool needs_value = false;
    bool may_select = false;
    bool may_insert = false;
    bool may_update = false;
    bool is_required = false;
    std::int64_t type = 0;  ///< its place in the array of columns_sql

    [[nodiscard]] ColumnType::Kind kind() const {
        using enum ColumnType::Kind;
        constexpr std::array kinds{
            other, boolean, smallint, integer, bigint, number, number, number, time};
        return kinds.at(static_cast<std::size_t>(type));
    }
};

// $1 table, $2 privilege, $3 column, '' for the whole table
constexpr std::string_view missing_rights_sql = R"sql(
SELECT current_user, i.privilege, i.relation || CASE i.col WHEN '' THEN '' ELSE '.' || i.col END
FROM unnest($1::text[], $2::text[], $3::text[]) AS i(relation, privilege, col)
WHERE NOT CASE i.col WHEN '' THEN has_table_privilege(i.relation, i.privilege)
    ELSE has_column_privilege(i.relation, i.col, i.privilege) END
LIMIT 1
)sql";

// $1 table, $2 column. A view or a foreign table has its indexes elsewhere.
constexpr std::string_view unique_sql = R"sql(
SELECT coalesce(c.relkind NOT IN ('r', 'p'), true) OR EXISTS (
    SELECT FROM pg_index i JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = i.indkey[0]
    WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indnkeyatts = 1
    AND a.attname = $2)
FROM (SELECT to_regclass($1) AS oid) t LEFT JOIN pg_class c ON c.oid = t.oid
)sql";

// $1 schema or '', $2 table -> each NOT NULL column with the source of each BEFORE INSERT row
// trigger
constexpr std::string_view insert_triggers_sql = R"sql(
SELECT a.attname, p.prosrc
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_trigger g ON g.tgrelid = c.oid AND g.tgtype & 7 = 7 AND g.tgenabled IN ('O', 'A')
JOIN pg_proc p ON p.oid = g.tgfoid
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND a.attnotnull
WHERE c.relname = $2 AND (n.nspname = $1 OR $1 = '' AND pg_table_is_visible(c.oid))
)sql";

// `setup` and the checks of a change read the rules before tapline's schema has this table.
constexpr std::string_view can_store_sql =
    "SELECT to_regclass('tapline.settling_rules') IS NOT NULL";
constexpr std::string_view stored_sql =
    "SELECT name, body FROM tapline.settling_rules ORDER BY place LIMIT $1";
constexpr std::string_view has_charged_sql = R"sql(
SELECT EXISTS (SELECT FROM (SELECT amount FROM tapline.receipt WHERE settled_at IS NOT NULL
    ORDER BY settled_at DESC LIMIT 100) r WHERE amount <> 0),
    pg_typeof((NULL::tapline.receipt).guest_id) = 'uuid'::regtype
)sql";
constexpr std::int64_t max_stored_rules = 1'000;

/// A few databases at a time; a program that goes through many starts again.
constexpr std::size_t max_cached_databases = 64;
constexpr std::chrono::seconds renewal_age{6};
constexpr const char* last_mark_memo = "schema mark";

struct Entry {
    const Rules* rules = nullptr;
    std::string mark;
    MonoTime since;
};

class ChoiceCache {
  public:
    std::optional<Entry> find(const std::string& database, std::chrono::seconds max_age) {
        const std::lock_guard lock(mutex_);
        const auto found = entries_.find(database);
        const bool young =
            found != entries_.end() && clock_.now_mono() - found->second.since < max_age;
        return young ? std::optional(found->second) : std::nullopt;
    }

    bool expires_soon() {
        const std::lock_guard lock(mutex_);
        return std::ranges::any_of(entries_, [now = clock_.now_mono()](const auto& entry) {
            const auto age = now - entry.second.since;
            return age >= renewal_age && age < cache_lifetime;
        });
    }

    /// Returns whether these rules are new for the database.
    bool store(const std::string& database, const Rules& rules, const std::string& mark) {
        const std::lock_guard lock(mutex_);
        if (entries_.size() >= max_cached_databases) {
            entries_.clear();
        }
        return std::exchange(entries_[database], {&rules, mark, clock_.now_mono()}).rules != &rules;
    }

    void forget() noexcept {
        const std::lock_guard lock(mutex_);
        entries_.clear();
    }

  private:
    std::mutex mutex_;
    SystemClock clock_;
    std::map<std::string, Entry> entries_;  ///< by bar_mark's answer
};

ChoiceCache& choice_cache() {
    static ChoiceCache cache;
    return cache;
}

/// bar_mark says all of the bar's own tables, and of somebody else's only whose they are.
std::string mark_for(pg::Session& session, const Rules& rules, const std::string& bars) {
    return rules.mark.sql == bar_mark().sql ? bars
                                            : std::string(session.exec(rules.mark)[0].text(0));
}

struct RuleCandidates {
    std::vector<const Rules*> newest_first;
    std::map<std::string, std::string> added_columns;  ///< of the column rules
};

RuleCandidates read_candidates(pg::Session& session) {
    std::vector<const Rules*> newest_first;
    std::map<std::string, std::string> added_columns;
    if (session.boolean(can_store_sql)) {
        auto stored = pg::decode_all<StoredRules>(session.query(stored_sql, max_stored_rules + 1));
        if (std::ssize(stored) > max_stored_rules) {
            throw Error(
                ErrorKind::data,
                "bad_rules",
                fmt::format("tapline.settling_rules has more than {} rows", max_stored_rules),
                "delete those that no rules in use are based on, in a revision"
            );
        }
        added_columns = take_column_rules(stored);
        for (const Rules& rules : stored_rules(stored)) {
            newest_first.insert(newest_first.begin(), &rules);
        }
    }
    for (const Rules& rules : built_in_rules()) {
        newest_first.push_back(&rules);
    }
    // A missing column must never turn charging off, or on.
    std::erase_if(newest_first, [charges = newest_first.front()->charges()](const Rules* rules) {
        return rules->charges() != charges;
    });
    return {std::move(newest_first), std::move(added_columns)};
}

/// Runs `fits` or `rounds price`. The built-in ones only read the catalog.
pg::Result ask_once(pg::Session& session, const Rules& rules, const SqlStatement& section) {
    return built_in_text(rules.name).empty() ? query(session, section.sql)
                                             : session.run(section.sql);
}

Schema read_schema(pg::Session& session, const RuleCandidates& candidates) {
    Schema schema;
    for (const auto& column : pg::decode_all<ColumnAccess>(session.run(columns_sql))) {
        schema.columns.emplace(column.name, column.needs_value);
        schema.types.emplace(column.name, ColumnType{column.kind(), column.is_required});
        for (const auto& [privilege, granted] :
             {std::pair{"SELECT ", column.may_select},
              {"INSERT ", column.may_insert},
              {"UPDATE ", column.may_update}}) {
            if (!granted) {
                schema.denied.insert(privilege + column.name);
            }
        }
    }
    for (const Rules* each : candidates.newest_first) {
        if (!each->fits.empty() && !ask_once(session, *each, each->fits)[0].boolean(0)) {
            schema.unfit.insert(each->name);
        }
    }
    if (!candidates.newest_first.front()->charges() &&
        schema.columns.contains("tapline.receipt.amount")) {
        const pg::Result receipts = session.run(has_charged_sql);
        schema.has_charged = receipts[0].boolean(0);
        schema.needs_payer = receipts[0].boolean(1);
    }
    return schema;
}

/// A bar's own rules may leave a NOT NULL column of the pours to a trigger.
void exempt_trigger_columns(pg::Session& session, const Rules& rules, Schema& schema) {
    if (!built_in_text(rules.name).empty()) {
        return;
    }
    for (const sql::Write& write : analysis_of(rules.book).writes) {
        const sql::Name& table = write.table;
        for (const pg::Row row : session.query(insert_triggers_sql, table.schema, table.name)) {
            const std::string column(row.text(0));
            if (sql::mentions(row.text(1), {"new", column})) {
                schema.columns[table.text() + "." + column] = false;
            }
        }
    }
}

/// After the bar's own Alembic has made a table, nobody has given `serve` a right on it yet.
void refuse_missing_rights(pg::Session& session, const Rules& rules) {
    pg::ArrayBuilder tables, privileges, columns;
    for (const Right& right : rules.rights) {
        const ParsedRight parsed = parse_right(right);
        for (const auto& column : parsed.columns) {
            tables.text(right.table);
            privileges.text(parsed.privilege);
            // has_column_privilege takes a bare name, but GRANT may need it in quotes.
            std::string name = column;
            std::erase(name, '"');
            columns.text(name);
        }
    }
    const pg::Result missing = session.query(missing_rights_sql, tables, privileges, columns);
    if (missing.empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "missing_grants",
        fmt::format(
            "the role {} lacks the privilege {} on {}, which settling needs",
            missing[0].text(0),
            missing[0].text(1),
            missing[0].text(2)
        ),
        fmt::format(
            "as the database's owner, run `tapline-central deploy`, or for a new role "
            "`tapline-central grants --gateway-role {}`",
            missing[0].text(0)
        )
    );
}

/// Somebody may have dropped it, or restored the tables without it: each pour would fail then.
void refuse_without_unique_id(pg::Session& session, const Rules& rules) {
    const sql::Write insert = pour_insert(rules);
    const std::string& column = insert.conflict_column;
    const std::string table = sql::quote(insert.table);
    if (column.empty() || session.boolean(unique_sql, table, column)) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "unknown_schema",
        fmt::format(
            "{}.{} has no unique index, which is needed to detect duplicate pours",
            insert.table.text(),
            column
        ),
        fmt::format(
            "create it: CREATE UNIQUE INDEX CONCURRENTLY ON {} ({}). If two rows share an id, "
            "PostgreSQL reports that id; correct those rows first",
            table,
            sql::quote(column)
        )
    );
}

/// Sessions keep pointers into the rules that they ran, and callers compare rules by address. So
/// each variant is stored once, for the life of the program.
const Rules* adapt_to_database(
    pg::Session& session,
    const RuleCandidates& candidates,
    const Rules& general,
    const Schema& schema
) {
    Rules rules = adapted(general, schema);
    // Pours must still settle without such a column. Its values stay in tapline.pour_value.
    auto columns = candidates.added_columns;
    for (const auto& [name, expression] : candidates.added_columns) {
        if (!schema.columns.contains(pour_insert(rules).table.text() + "." + name)) {
            rules.missing_columns.push_back(name);
            columns.erase(name);
        }
    }
    add_columns(rules, columns);
    read_recorded_histories(session, rules);
    rules.read_values = values_read_by(rules);
    if (!rules.rounds_price.empty()) {
        const pg::Result answer = ask_once(session, rules, rules.rounds_price);
        if (answer.rows() != 1 || answer.columns() != 1) {
            refuse_text(rules.rounds_price, "the query must return one boolean");
        }
        rules.price_is_rounded = answer[0].boolean(0);
    }
    std::string variant = fmt::format(
        "{};{};{};{};{};{}",
        rules.facts.name,
        rules.copy_added.name,
        joined(rules.missing_columns),
        rules.price_is_rounded,
        joined(rules.unfilled_columns),
        joined(rules.denied_operator_sections)
    );
    const std::string prefix = find_pour_insert(rules).table.text() + ".";
    for (const auto& [name, type] : schema.types) {
        std::string_view column = name;
        if (take_prefix(column, prefix) && (rules.added_columns.contains(std::string(column)) ||
                                            rules.read_values.contains(column))) {
            rules.pour_columns.emplace(column, type);
            variant +=
                fmt::format(";{} {} {}", column, static_cast<int>(type.kind), type.is_required);
        }
    }
    for (const SqlStatement* section : optional_sections(rules)) {
        variant += fmt::format(";{}", section->section);
    }
    for (const Right& right : rules.rights) {
        variant += fmt::format(";{} {}", right.table, right.right);
    }
    static std::mutex mutex;
    static std::map<const Rules*, std::map<std::string, Rules>> variants;
    const std::lock_guard lock(mutex);
    return &variants[&general].try_emplace(std::move(variant), std::move(rules)).first->second;
}

void warn_of_limits(const Rules& rules) {
    for (const std::string& column : rules.missing_columns) {
        spdlog::warn("settle: a column rule fills {}, but the pours have no such column", column);
    }
    if (!rules.unfilled_columns.empty()) {
        spdlog::warn(
            "settle: no settling rules fill {}, so pours without a pending row go to quarantine",
            joined(rules.unfilled_columns)
        );
    }
}

/// `bars` is the result of bar_mark().
Chosen choose_by_mark(
    pg::Session& session, const std::string& bars, std::chrono::seconds max_age = cache_lifetime
) {
    if (const auto entry = choice_cache().find(bars, max_age)) {
        std::string mark = mark_for(session, *entry->rules, bars);
        if (mark == entry->mark) {
            return {entry->rules, std::move(mark)};
        }
    }
    const Situation situation = inspect_schema(session);
    auto fit = usable(situation.rules, situation.schema);
    if (!fit) {
        throw Error(
            ErrorKind::refused,
            "unknown_schema",
            fit.error(),
            "docs/reference/settling.md lists the schemas that this release supports"
        );
    }
    const Rules* rules = *fit;
    refuse_missing_rights(session, *rules);
    refuse_without_unique_id(session, *rules);
    std::string mark = mark_for(session, *rules, bars);
    if (choice_cache().store(bars, *rules, mark)) {
        warn_of_limits(*rules);
    }
    return {rules, std::move(mark)};
}

}  // namespace

bool only_records(pg::Session& session) {
    return !read_candidates(session).newest_first.front()->charges();
}

Situation inspect_schema(pg::Session& session) {
    const RuleCandidates candidates = read_candidates(session);
    auto rules = candidates.newest_first;
    auto schema = read_schema(session, candidates);
    if (const Rules* general = readable(rules, schema)) {
        exempt_trigger_columns(session, *general, schema);
        std::replace(
            rules.begin(),
            rules.end(),
            general,
            adapt_to_database(session, candidates, *general, schema)
        );
    }
    return {std::move(schema), std::move(rules)};
}

Chosen choose_rules(pg::Session& session) {
    return choose_by_mark(session, std::string(session.exec(bar_mark())[0].text(0)));
}

Chosen use_rules(pg::Session& session) {
    TAPLINE_CHECK(session.in_transaction());
    static const std::string text = fmt::format("SELECT ({}), {}", bar_mark().sql, settings_sql);
    const pg::Result mark = session.exec({"mark_and_settings", text});
    Chosen chosen = choose_by_mark(session, std::string(mark[0].text(0)));
    session.memo(last_mark_memo) = mark[0].text(0);
    return chosen;
}

std::optional<Chosen> assume_rules(pg::Session& session) {
    const std::string& bars = session.memo(last_mark_memo);
    const auto entry = choice_cache().find(bars, cache_lifetime);
    // The `facts` of rules with a mark of their own can't tell whether bar_mark() has changed.
    if (!entry || entry->rules->mark.sql != bar_mark().sql) {
        return std::nullopt;
    }
    return Chosen{entry->rules, entry->mark, true};
}

void queue_settings(pg::Session& session) {
    static const std::string text = fmt::format("SELECT {}", settings_sql);
    pg::enqueue(session, {"settings_of_rules", text});
}

bool rules_expire_soon() {
    return choice_cache().expires_soon();
}

void renew_rules(pg::Session& session) {
    choose_by_mark(session, std::string(session.exec(bar_mark())[0].text(0)), renewal_age);
}

void forget_rules() noexcept {
    choice_cache().forget();
}

}  // namespace tapline::bar
