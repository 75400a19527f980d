#include "central/ops/rollback/carry_settings.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/row_copy.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view time_columns_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname), quote_ident(a.attname), a.atttypid = 'timestamptz'::regtype
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid
WHERE c.relkind = 'r' AND n.nspname !~ '^(pg_|tapline$)' AND a.atttypid = ANY ('{date,timestamp,timestamptz}'::regtype[])
)sql";

struct TimeColumn {
    std::string table;
    std::string name;
    bool has_zone = false;

    bool operator==(const TimeColumn&) const = default;
};

void set_carry_zone(pg::Session& session, bool utc) {
    session.run(utc ? "SET LOCAL TimeZone = 'UTC'" : "SET LOCAL TimeZone TO DEFAULT");
}

}  // namespace

void enter_conversion_zone(pg::Session& failed, pg::Session& copy) {
    const auto after = pg::decode_all<TimeColumn>(failed.run(time_columns_sql));
    // The side that has the timestamptz does the conversion. The copy's constraints and defaults
    // therefore keep their zone unless it is that side.
    std::int64_t failed_utc_votes = 0;
    std::int64_t copy_utc_votes = 0;
    for (const auto& column : pg::decode_all<TimeColumn>(copy.run(time_columns_sql))) {
        if (!std::ranges::contains(
                after, TimeColumn{column.table, column.name, !column.has_zone}
            )) {
            continue;
        }
        const pg::SharedTable table = pg::shared_table(failed, copy, column.table);
        if (table.key.empty() ||
            std::ranges::find_first_of(table.key, table.retyped) != table.key.end()) {
            continue;
        }
        const auto keys = pg::sample_keys(copy, table);
        const std::vector values{fmt::format("t.{}::timestamptz", column.name)};
        for (const bool utc : {false, true}) {
            set_carry_zone(failed, utc);
            set_carry_zone(copy, utc);
            (column.has_zone ? copy_utc_votes : failed_utc_votes) +=
                (utc ? -1 : 1) * pg::count_differing(failed, copy, table, values, keys);
        }
    }
    set_carry_zone(failed, failed_utc_votes > 0);
    set_carry_zone(copy, copy_utc_votes > 0);
}

}  // namespace tapline::change
