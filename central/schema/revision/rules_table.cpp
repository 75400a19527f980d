#include "central/schema/revision/rules_table.hpp"

namespace tapline::revision {

std::string_view rules_table_sql(const Section& section) noexcept {
    // As migrations/postgres/tapline/t0008_rules.sql has it.
    constexpr std::string_view create = R"sql(
CREATE TABLE IF NOT EXISTS tapline.settling_rules (
    place bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    name text NOT NULL UNIQUE,
    body text NOT NULL,
    added_at timestamptz NOT NULL DEFAULT now()
)
)sql";
    const bool brings = section.raw.find("tapline.settling_rules") != std::string::npos;
    return brings ? create : std::string_view();
}

}  // namespace tapline::revision
