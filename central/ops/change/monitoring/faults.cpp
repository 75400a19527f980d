#include "central/ops/change/monitoring/faults.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view invalid_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname), 1, c.oid
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE NOT i.indisvalid AND i.indrelid <> ALL ($1::oid[]) AND n.nspname !~ '^pg_toast'
    -- Not while one is being built there. pg_stat_progress_create_index hides others' from most roles.
    AND NOT EXISTS (SELECT FROM pg_locks l WHERE l.relation = i.indrelid AND l.mode = 'ShareUpdateExclusiveLock'
        AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()))
)sql";
constexpr std::string_view unvalidated_sql = R"sql(
SELECT format('%I of %s', conname, conrelid::regclass), 1, oid
FROM pg_constraint k WHERE NOT convalidated AND conrelid <> 0 AND NOT to_jsonb(k) @> '{"conenforced": false}'
)sql";
constexpr std::string_view sequences_sql = R"sql(
SELECT format('%I.%I', schemaname, sequencename), div(last_value::numeric * 100, max_value), 0
FROM pg_sequences WHERE last_value > max_value / 5 * 4 AND NOT cycle
)sql";
// PostgreSQL sees to the others itself: a validated foreign key whose triggers are on has no
// orphans. A NOT ENFORCED key may have them, and a temporal key doesn't match its rows by equality.
constexpr std::string_view doubtful_keys_sql = R"sql(
SELECT format('SELECT count(*) FROM %s AS c WHERE %s AND NOT EXISTS (SELECT FROM %s AS p WHERE %s)',
    k.conrelid::regclass,
    (SELECT string_agg(format('c.%I IS NOT NULL', a.attname), ' AND ')
        FROM unnest(k.conkey) AS u (n) JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n),
    k.confrelid::regclass,
    (SELECT string_agg(format('p.%I = c.%I', f.attname, a.attname), ' AND ')
        FROM unnest(k.conkey, k.confkey) AS u (n, m)
        JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n
        JOIN pg_attribute f ON f.attrelid = k.confrelid AND f.attnum = u.m)),
    format('%s of %s', quote_ident(k.conname), k.conrelid::regclass), k.oid
FROM pg_constraint k
WHERE k.contype = 'f' AND k.conrelid <> ALL ($1::oid[]) AND k.conparentid = 0 AND (NOT k.convalidated OR EXISTS (
    SELECT FROM pg_trigger t WHERE t.tgconstraint = k.oid AND t.tgenabled = 'D'))
    AND NOT to_jsonb(k) @> '{"conenforced": false}' AND NOT to_jsonb(k) @> '{"conperiod": true}'
)sql";

}  // namespace

std::string Fault::text() const {
    switch (kind) {
        case FaultKind::invalid_index:
            return fmt::format("index {} isn't valid", object);
        case FaultKind::orphans:
            return fmt::format("{} without a parent: {}", counted(count, "row"), object);
        case FaultKind::unvalidated_constraint:
            return fmt::format("constraint {} isn't validated", object);
        case FaultKind::sequence_near_end:
            break;
    }
    return fmt::format("sequence {} has used {} %", object, count);
}

std::vector<Fault> read_faults(const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    std::vector<Fault> faults;
    const auto add = [&faults](FaultKind kind, const pg::Result& rows) {
        for (const pg::Row row : rows) {
            faults.push_back({kind, std::string(row.text(0)), row.integer(1), row.integer(2)});
        }
    };
    const std::string excluded = pg::read_exclusions(session).relations;
    add(FaultKind::invalid_index, session.query(invalid_sql, excluded));
    for (const pg::Row key : session.query(doubtful_keys_sql, excluded)) {
        if (const std::int64_t rows = session.integer(key.text(0)); rows > 0) {
            faults.push_back({FaultKind::orphans, std::string(key.text(1)), rows, key.integer(2)});
        }
    }
    add(FaultKind::unvalidated_constraint, session.run(unvalidated_sql));
    add(FaultKind::sequence_near_end, session.run(sequences_sql));
    return faults;
}

bool is_new(const Fault& fault, const std::vector<Fault>& before) {
    return std::ranges::none_of(before, [&fault](const Fault& old) {
        return old.kind == fault.kind && old.count >= fault.count &&
               (old.object == fault.object || (old.oid != 0 && old.oid == fault.oid));
    });
}

void refuse_new_faults(const pg::ConnectOptions& copy, const std::vector<Fault>& before) {
    for (const Fault& fault : read_faults(copy)) {
        if (fault.is_serious() && is_new(fault, before)) {
            throw Error(
                ErrorKind::refused,
                "new_fault",
                fmt::format(
                    "after the steps, {}. Correct that in the revision; or correct it in the "
                    "database, and run `backup take`",
                    fault.text()
                )
            );
        }
    }
}

}  // namespace tapline::change
