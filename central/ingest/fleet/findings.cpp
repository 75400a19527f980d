#include "central/ingest/fleet/findings.hpp"

#include <chrono>

namespace tapline::fleet {

namespace {

constexpr std::chrono::milliseconds findings_lock_timeout{200};
constexpr std::chrono::milliseconds findings_statement_timeout{2'000};

// A check that failed last time too keeps its `since`, although its figures may have changed.
constexpr std::string_view store_findings_sql = R"sql(
UPDATE tapline.controller c SET examined_at = now(), findings_complete = $3, findings = (
    SELECT jsonb_agg(n || jsonb_build_object('since', coalesce((
        SELECT o -> 'since' FROM jsonb_array_elements(c.findings) o
        WHERE o -> 'check' = n -> 'check' AND o -> 'subject' = n -> 'subject' LIMIT 1), to_jsonb(now()))) ORDER BY place)
    FROM jsonb_array_elements($2::jsonb -> 'findings') WITH ORDINALITY AS sent (n, place))
WHERE c.name = $1 RETURNING true
)sql";

}  // namespace

bool store_findings(
    pg::Session& session, const std::string& controller, const wire::Findings& findings
) {
    // The next report replaces a lost one, so this waits for neither disk nor standby.
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = off");
    session.set_local_timeouts(findings_lock_timeout, findings_statement_timeout);
    const pg::Result stored =
        session.query(store_findings_sql, controller, wire::encode(findings), findings.complete);
    transaction.commit();
    return !stored.empty();
}

}  // namespace tapline::fleet
