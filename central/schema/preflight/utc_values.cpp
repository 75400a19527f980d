#include "central/schema/preflight/utc_values.hpp"

#include <string>
#include <string_view>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/revision/legacy_settings.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"

namespace tapline::preflight {

namespace {

// $1 table, $2 column, $3 new type. A type that doesn't exist yet may be a domain over any other.
constexpr std::string_view converts_zone_sql = R"sql(
SELECT FROM pg_attribute a JOIN pg_type o ON o.oid = a.atttypid LEFT JOIN pg_type n ON n.oid = to_regtype($3)
WHERE a.attrelid = to_regclass($1) AND a.attname = $2 AND o.typcategory = 'D'
    AND (n.oid IS NULL OR n.typcategory = 'D' AND (ARRAY[o.oid, o.typbasetype]::regtype[] && '{timestamptz,timetz}')
        <> (ARRAY[n.oid, n.typbasetype]::regtype[] && '{timestamptz,timetz}'))
)sql";

constexpr std::string_view is_among_tables_sql =
    "SELECT FROM unnest($2::text[]) AS t WHERE to_regclass(t) = to_regclass($1)";

constexpr std::string_view instant_of_literal_sql = "SELECT extract(epoch FROM $1::timestamptz)";

// Whether a partition of $1 has the time $2 as its bound $3, and none has it as its bound $4.
constexpr std::string_view is_open_bound_sql = R"sql(
SELECT FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid, pg_get_expr(c.relpartbound, c.oid) AS bound
WHERE i.inhparent = to_regclass($1)
HAVING bool_or(strpos(bound, format('%s (%L', $3::text, $2::timestamptz)) > 0)
    AND NOT bool_or(strpos(bound, format('%s (%L', $4::text, $2::timestamptz)) > 0)
)sql";

class ZoneCheck {
  public:
    ZoneCheck(pg::Session& session, const std::string& file, int line)
        : session_(session), location_(fmt::format("{} line {}", file, line)) {}

    void check(sql::Node statement) {
        if (statement.is("CreateStmt") && statement["partbound"]) {
            const sql::Node parent = statement["inhRelations"].items().at(0);
            check_bounds(sql::quote(sql::table_name(parent)), statement["partbound"]);
        }
        if (!statement.is("AlterTableStmt")) {
            return;
        }
        const std::string table = sql::quote(sql::table_name(statement["relation"]));
        for (const sql::Node command : statement["cmds"].items()) {
            if (command["subtype"].text() == "AT_AlterColumnType") {
                check_conversion(table, command["name"].text(), command["def"]);
            } else if (command["subtype"].text() == "AT_AttachPartition") {
                check_bounds(table, command["def"]["bound"]);
            }
        }
    }

  private:
    static sql::Node without_casts(sql::Node value) {
        while (value.is("TypeCast")) {
            value = value["arg"];
        }
        return value;
    }

    void check_conversion(const std::string& table, const std::string& column, sql::Node target) {
        const sql::Node conversion = without_casts(target["raw_default"]);
        if (conversion && !conversion.is("ColumnRef")) {
            return;
        }
        const auto names = target["typeName"]["names"].strings();
        const sql::Name type{names.size() > 1 ? names[names.size() - 2] : "", names.back()};
        if (session_.query(converts_zone_sql, table, column, sql::quote(type)).empty() ||
            bar::is_switched(session_)) {
            return;
        }
        const bar::Situation situation = bar::inspect_schema(session_);
        const bar::Rules* rules = bar::readable(situation.rules, situation.schema);
        if (rules == nullptr) {
            return;
        }
        pg::ArrayBuilder written = tables_written_by(session_, *rules);
        if (!session_.query(is_among_tables_sql, table, written).empty()) {
            refuse(
                fmt::format(
                    "{}.{} would be converted in the database's zone, but settling has written "
                    "this table in UTC",
                    table,
                    column
                ),
                fmt::format("name the zone, as in USING {} AT TIME ZONE 'UTC'", sql::quote(column))
            );
        }
    }

    void check_bounds(const std::string& table, sql::Node bounds) {
        for (const bool lower : {true, false}) {
            const auto values = bounds[lower ? "lowerdatums" : "upperdatums"].items();
            const std::string literal =
                values.empty() ? "" : without_casts(values.front())["sval"]["sval"].text();
            if (literal.empty() || !revision::has_legacy_history(session_) ||
                !depends_on_zone(literal)) {
                continue;
            }
            const std::string own = lower ? "FROM" : "TO";
            const std::string adjacent = lower ? "TO" : "FROM";
            if (!session_.query(is_open_bound_sql, table, literal, adjacent, own).empty()) {
                refuse(
                    fmt::format(
                        "the bound '{}' is local time, but the adjacent partition of {} has it in "
                        "UTC, so they would overlap or leave a gap",
                        literal,
                        table
                    ),
                    fmt::format(
                        "give the bound its offset: '{}'",
                        session_.query("SELECT $1::timestamptz", literal)[0].text(0)
                    )
                );
            }
        }
    }

    bool depends_on_zone(const std::string& literal) {
        try {
            const pg::Result in_utc = session_.query(instant_of_literal_sql, literal);
            const pg::Transaction local(
                session_, revision::user_settings_sql(revision::SqlSettings::database)
            );
            return session_.query(instant_of_literal_sql, literal)[0].text(0) != in_utc[0].text(0);
        } catch (const Error& error) {
            if (!error.sqlstate().starts_with("22")) {  // class 22: the literal is no time
                throw;
            }
            return false;
        }
    }

    [[noreturn]] void refuse(const std::string& problem, const std::string& remedy) const {
        throw Error(
            ErrorKind::refused,
            "ambiguous_time_zone",
            fmt::format("{}: {}", location_, problem),
            fmt::format("nothing was changed; {} (docs/reference/sql-settings.md)", remedy)
        );
    }

    pg::Session& session_;
    std::string location_;
};

}  // namespace

pg::ArrayBuilder tables_written_by(pg::Session& session, const bar::Rules& rules) {
    sql::StatementInfo sections;
    for (const bar::SqlStatement* section : bar::sections_of(rules)) {
        sections.add(bar::analysis_of(*section));
    }
    sections = sql::EffectResolver(session).resolve(sections);
    pg::ArrayBuilder tables;
    for (const sql::Write& write : sections.writes) {
        tables.text(sql::quote(write.table));
    }
    return tables;
}

void refuse_ambiguous_zones(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps
) {
    const std::vector<std::string> settings = bar::differing_settings(session);
    if (settings.empty() || !settings.front().starts_with("TimeZone")) {
        return;
    }
    for (const revision::PartStep& step : steps) {
        const revision::Revision& next = set[step.part].lineage.at(step.step.id);
        if (revision::settings_of_step(session, set[step.part].name, next, step.step.direction) ==
            revision::SqlSettings::fixed) {
            continue;
        }
        for (const revision::Statement& statement : next.upgrade.statements) {
            const sql::Tree tree = sql::Tree::parse(statement.text);
            // A revision that sets its zone has answered the question.
            if (tree.statement().is("VariableSetStmt") &&
                tree.statement()["name"].text() == "timezone") {
                break;
            }
            ZoneCheck(session, next.file, statement.line).check(tree.statement());
        }
    }
}

}  // namespace tapline::preflight
