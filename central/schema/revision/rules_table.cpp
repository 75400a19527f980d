#include "central/schema/revision/rules_table.hpp"

#include "central/db/sql/text.hpp"

namespace tapline::revision {

std::string_view rules_table_sql(const Section& section) {
    // As migrations/postgres/tapline/t0008_rules.sql has it.
    constexpr std::string_view create = R"sql(
CREATE TABLE IF NOT EXISTS tapline.settling_rules (
    place bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    name text NOT NULL UNIQUE,
    body text NOT NULL,
    added_at timestamptz NOT NULL DEFAULT now()
)
)sql";
    const bool brings = sql::mentions(section.raw, {"tapline", "settling_rules"});
    return brings ? create : std::string_view();
}

std::string early_tables_sql(const Section& section) {
    // As migrations/postgres/tapline/t0017_pour_values.sql has it.
    constexpr std::string_view create_values = R"sql(
CREATE TABLE IF NOT EXISTS tapline.pour_value (
    pour_id text PRIMARY KEY,
    added jsonb NOT NULL,
    settled_at timestamptz NOT NULL
)
)sql";
    std::string statements(rules_table_sql(section));
    if (sql::mentions(section.raw, {"tapline", "pour_value"})) {
        statements += statements.empty() ? "" : ";";
        statements += create_values;
    }
    return statements;
}

}  // namespace tapline::revision
