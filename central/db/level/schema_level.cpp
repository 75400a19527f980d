#include "central/db/level/schema_level.hpp"

#include <array>

namespace tapline::level {

namespace {

// A table or a function for each Feature, in that order.
constexpr auto markers = std::to_array<std::string_view>(
    {"receipt",
     "hold_reason",
     "certificate",
     "epoch_grant",
     "backup",
     "price_history",
     "period",
     "settling_rules",
     "revision_log",
     "revision_progress",
     "accepted_difference"}
);

// to_regclass would fail for a role that may not use the schema.
constexpr std::string_view has_sql = R"sql(
SELECT EXISTS (SELECT FROM pg_class WHERE relname = $1::name AND relnamespace = to_regnamespace('tapline'))
    OR EXISTS (SELECT FROM pg_proc WHERE proname = $1::name AND pronamespace = to_regnamespace('tapline'))
)sql";

constexpr std::string_view may_sql = R"sql(
SELECT FROM pg_class WHERE relname = $1::name AND relnamespace = to_regnamespace('tapline')
    AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, $2::text)
)sql";

}  // namespace

bool has(pg::Session& session, Feature feature) {
    return session.boolean(has_sql, markers.at(static_cast<std::size_t>(feature)));
}

bool may(pg::Session& session, std::string_view table, std::string_view privilege) {
    return !session.query(may_sql, table, privilege).empty();
}

}  // namespace tapline::level
