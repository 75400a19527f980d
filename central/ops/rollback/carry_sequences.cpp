#include "central/ops/rollback/carry_sequences.hpp"

#include <string>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view all_sequences_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname),
    coalesce((SELECT min((pg_identify_object(d.refclassid, d.refobjid, d.refobjsubid)).identity) FROM pg_depend d
        WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.refobjsubid > 0), '')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind = 'S' AND c.relpersistence <> 't'
)sql";

// {} and $1 the sequence, $2 the live last_value, $3 the live is_called
constexpr std::string_view advance_sequence_sql = R"sql(
SELECT setval(q.seqrelid, $2::bigint, $3::boolean) FROM pg_sequence q, {} AS s
WHERE q.seqrelid = $1::regclass AND $2::bigint BETWEEN q.seqmin AND q.seqmax
AND CASE WHEN $2::bigint = s.last_value THEN $3::boolean > s.is_called
    ELSE q.seqcycle OR ($2::bigint > s.last_value) = (q.seqincrement > 0) END
)sql";

struct SequenceName {
    std::string name;
    std::string owning_column;
};

}  // namespace

void carry_sequences(pg::Session& live, pg::Session& copy) {
    const auto sources = pg::decode_all<SequenceName>(live.run(all_sequences_sql));
    for (const auto& [name, column] : pg::decode_all<SequenceName>(copy.run(all_sequences_sql))) {
        for (const SequenceName& source : sources) {
            if (source.name == name || (!column.empty() && source.owning_column == column)) {
                const pg::Result position =
                    live.run("SELECT last_value, is_called FROM " + source.name);
                copy.query(
                    fmt::format(advance_sequence_sql, name),
                    name,
                    position[0].text(0),
                    position[0].text(1)
                );
            }
        }
    }
}

}  // namespace tapline::change
