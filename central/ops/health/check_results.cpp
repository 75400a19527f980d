#include "central/ops/health/check_results.hpp"

#include <algorithm>

#include "central/db/pg/array.hpp"
#include "central/ops/health/columns.hpp"
#include "common/error.hpp"

namespace tapline::health {

namespace {

// $1 the source, $2 the lifetime. Lines that differ only in their text become one.
constexpr std::string_view store_results_sql = R"sql(
WITH sent AS (
    SELECT check_id, code, subject, min(verdict) AS verdict, string_agg(measured, ' ') AS measured, min(remedy) AS remedy,
        to_timestamp(nullif(min(since_s), 0)) AS since
    FROM unnest($3::text[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::bigint[])
        AS line (check_id, code, subject, verdict, measured, remedy, since_s)
    GROUP BY 1, 2, 3),
ended AS (
    DELETE FROM tapline.check_result r
    WHERE source = $1 AND check_id IN (SELECT check_id FROM sent)
    AND (check_id, code, subject) NOT IN (SELECT check_id, code, subject FROM sent)
    AND NOT (verdict IN ('warn', 'fail') AND check_id IN (
        SELECT check_id FROM sent GROUP BY 1 HAVING bool_and(verdict = 'unknown' OR code = 'check_error'))))
INSERT INTO tapline.check_result (source, check_id, code, subject, verdict, measured, remedy, first_seen_at, expires_at)
SELECT $1, check_id, code, subject, verdict, measured, remedy, coalesce(since, now()), now() + make_interval(secs => $2::bigint)
FROM sent
ON CONFLICT (source, check_id, code, subject) DO UPDATE SET verdict = excluded.verdict, measured = excluded.measured,
    remedy = excluded.remedy, measured_at = now(), expires_at = excluded.expires_at
)sql";

// The results of a central that was forgotten or has shut down say nothing about the present.
constexpr std::string_view check_results_sql = R"sql(
SELECT source, check_id, verdict, measured, remedy, subject, code, first_seen_at, measured_at, expires_at
FROM tapline.check_result WHERE source = '' OR source IN (SELECT name FROM tapline.central WHERE NOT stopped)
ORDER BY source, check_id, code, subject LIMIT $1
)sql";

// Texts have characters that an encoding such as LATIN1 lacks, so they pass unconverted.
constexpr std::string_view unconverted_results_sql = "SET LOCAL client_encoding = 'SQL_ASCII'";

checks::Verdict parse_verdict(std::string_view name) {
    using enum checks::Verdict;
    for (const auto verdict : {ok, skip, warn, fail}) {
        if (checks::name_of(verdict) == name) {
            return verdict;
        }
    }
    return unknown;
}

}  // namespace

void store_results(
    pg::Session& session,
    const std::string& source,
    std::span<const CheckResult> results,
    std::optional<std::int64_t> lifetime_s
) {
    pg::ArrayBuilder ids, codes, subjects, verdicts, texts, remedies, since_s;
    for (const CheckResult& result : results) {
        const checks::Check& check = result.check;
        ids.text(check.id);
        // A good and an unknown line of one check must not share a row.
        codes.text(check.verdict == checks::Verdict::unknown ? "unknown" : check.code);
        subjects.text(check.subject);
        verdicts.text(checks::name_of(check.verdict));
        texts.text(check.measured);
        remedies.text(check.what_to_do);
        since_s.integer(result.first_seen.utc_s);
    }
    session.run(unconverted_results_sql);
    session.query(
        store_results_sql,
        source,
        lifetime_s,
        ids,
        codes,
        subjects,
        verdicts,
        texts,
        remedies,
        since_s
    );
}

void store_checks(
    pg::Session& session,
    const std::string& source,
    std::span<const checks::Check> checks,
    std::optional<std::int64_t> lifetime_s
) {
    std::vector<CheckResult> results;
    for (const checks::Check& check : checks) {
        results.push_back({source, check});
    }
    pg::Transaction transaction(session);
    store_results(session, source, results, lifetime_s);
    transaction.commit();
}

std::vector<CheckResult> read_check_results(pg::Session& session) {
    const pg::Transaction rolled_back(session, unconverted_results_sql);
    const pg::Result rows = session.query(check_results_sql, max_check_results + 1);
    if (rows.rows() > max_check_results) {
        throw Error(
            ErrorKind::data, "too_many_rows", "too many results of checks are stored", "report it"
        );
    }
    std::vector<CheckResult> results;
    for (const pg::Row row : rows) {
        CheckResult& result = results.emplace_back();
        checks::Check& check = result.check;
        std::string_view verdict;
        pg::decode_into(
            row,
            result.source,
            check.id,
            verdict,
            check.measured,
            check.what_to_do,
            check.subject,
            check.code,
            result.first_seen,
            result.measured,
            result.expires
        );
        check.verdict = parse_verdict(verdict);
    }
    return results;
}

}  // namespace tapline::health
