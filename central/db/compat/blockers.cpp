#include "central/db/compat/blockers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/revision/retirement.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::compat {

namespace {

// What a hello reports is as old as that hello; pours that it knew of and that have been acked
// since are seen by the cursor. Rows after it are of the revision that the journal had then. A
// journal that an operator lets go on in two copies counts with both.
constexpr std::string_view sides_sql = R"sql(
    SELECT DISTINCT ON (s.journal_id, s.epoch) s.journal_id, s.epoch, s.revision,
        s.oldest_unacked_revision, s.depth, s.max_seq, s.last_seen, k.cursor
    FROM tapline.journal_side s
    JOIN tapline.cursor k ON k.journal_id = s.journal_id AND k.epoch = s.epoch
    WHERE k.closed_at IS NULL AND s.verdict IS DISTINCT FROM 'refused'
    AND NOT EXISTS (SELECT FROM tapline.epoch_grant g WHERE g.journal_id = s.journal_id
        AND g.from_epoch = s.epoch AND g.fingerprint = s.fingerprint
        AND g.granted_at >= s.last_seen)
    ORDER BY s.journal_id, s.epoch, s.last_seen DESC
)sql";
// Copies aren't told apart before t0007.
constexpr std::string_view no_sides_sql =
    "SELECT NULL::uuid AS journal_id, NULL::bigint AS epoch, NULL::text AS revision, "
    "NULL::text AS oldest_unacked_revision, NULL::bigint AS depth, NULL::bigint AS max_seq, "
    "NULL::timestamptz AS last_seen, NULL::bigint AS cursor WHERE false";
// {} the copies that are told apart. A stream has an epoch only if its journal has several copies.
constexpr std::string_view streams_sql = R"sql(
WITH side AS ({}), shared AS (
    SELECT s.journal_id FROM side s GROUP BY s.journal_id HAVING count(*) > 1
), copy AS (
    SELECT j.journal_id, j.revision, j.oldest_unacked_revision, j.depth, j.max_seq, j.reported_at,
        (SELECT c.cursor FROM tapline.cursor c WHERE c.journal_id = j.journal_id
         ORDER BY coalesce(c.epoch = (SELECT s.epoch FROM side s
                                      WHERE s.journal_id = j.journal_id), false) DESC,
             c.epoch DESC LIMIT 1) AS cursor, NULL::bigint AS epoch
    FROM tapline.journal j
    WHERE j.reported_at IS NOT NULL AND j.journal_id NOT IN (SELECT h.journal_id FROM shared h)
    UNION ALL
    SELECT s.journal_id, s.revision, s.oldest_unacked_revision, s.depth, s.max_seq, s.last_seen,
        s.cursor, s.epoch
    FROM side s WHERE s.journal_id IN (SELECT h.journal_id FROM shared h)
), stream AS (
    SELECT p.*, j.controller, j.shape_since, j.created_at, n.place AS now_place,
        o.place AS old_place,
        greatest(coalesce(p.max_seq, 0) - coalesce(p.cursor, 0), 0) AS behind,
        greatest(coalesce(p.max_seq, 0), coalesce(p.cursor, 0)) AS pours
    FROM copy p
    JOIN tapline.journal j ON j.journal_id = p.journal_id
    LEFT JOIN tapline.journal_revision n ON n.revision = p.revision
    LEFT JOIN tapline.journal_revision o ON o.revision = p.oldest_unacked_revision
    CROSS JOIN LATERAL (SELECT to_jsonb(j) ->> 'retired_at' AS retired_at, p.reported_at) report
    WHERE @in_use(report)
)
)sql";
// $1 a built-in revision. The last column but one is a Reason, here and in user_blockers_sql.
constexpr std::string_view blockers_sql = R"sql(
SELECT c.name, c.status, coalesce(c.agent_version, ''),
    to_char(s.reported_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    coalesce(s.journal_id::text, ''), coalesce(s.revision, ''),
    coalesce(s.oldest_unacked_revision, ''), coalesce(least(s.depth, s.behind), 0),
    to_char(coalesce(s.shape_since, s.created_at, c.status_at, c.first_seen) AT TIME ZONE 'UTC',
            'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    CASE WHEN s.journal_id IS NULL THEN 0
        WHEN s.now_place IS NULL THEN 3
        WHEN s.now_place < w.place THEN 1
        WHEN s.old_place IS NULL THEN 3
        ELSE 2 END,
    EXISTS (SELECT FROM tapline.journal j WHERE j.journal_id = s.journal_id AND @replaced(j))
FROM tapline.controller c
JOIN tapline.journal_revision w ON w.revision = $1
LEFT JOIN stream s ON s.controller = c.name
WHERE @in_service(c)
AND (c.status = 'enrolled' OR s.pours > 0)
AND (s.journal_id IS NULL OR s.now_place IS NULL OR s.now_place < w.place
    OR (s.behind > 0 AND (s.old_place IS NULL OR s.old_place < w.place)))
ORDER BY c.name, s.journal_id
)sql";

// Each journal that counts, with its last report about user revisions. That report is out of date
// if a later hello had none, or was answered without the rollout.
constexpr std::string_view user_reports_sql = R"sql(
, chain AS (
    SELECT u.revision, u.ordinal, u.chain_digest FROM tapline.user_revision u UNION ALL SELECT '', 0, ''
), report AS (
    SELECT c.name, c.status, c.agent_version, s.journal_id, s.reported_at, s.behind, s.depth,
        coalesce(r.attempt_changed_at, s.created_at, c.status_at, c.first_seen) AS since,
        r.supported, r.head, r.oldest_unacked, r.attempt_state,
        r.supported IS NOT TRUE OR (s.epoch IS NULL AND r.reported_at < s.reported_at) AS is_outdated,
        h.chain_digest IS DISTINCT FROM r.chain_digest AS has_other_chain,
        h.ordinal AS head_ordinal, coalesce(o.ordinal, 0) AS oldest_ordinal, t.ordinal AS ordered_ordinal
    FROM tapline.controller c
    LEFT JOIN stream s ON s.controller = c.name
    LEFT JOIN LATERAL (SELECT r.* FROM tapline.journal_report r
        WHERE r.journal_id = s.journal_id AND r.epoch = coalesce(s.epoch, r.epoch) ORDER BY r.reported_at DESC LIMIT 1) r ON true
    LEFT JOIN chain h ON h.revision = r.head
    LEFT JOIN chain o ON o.revision = r.oldest_unacked
    LEFT JOIN chain t ON t.revision = r.attempt_target AND r.attempt_state IN ('running', 'waiting')
    WHERE @in_service(c) AND (c.status = 'enrolled' OR s.pours > 0)
), in_force AS (
    SELECT r.is_rollback, t.ordinal FROM tapline.rollout r JOIN chain t ON t.revision = r.target
    WHERE r.ended_at IS NULL
)
)sql";

// $1 a published user revision, $2 the column that it retires or "", $3 how many pours must lack it
constexpr std::string_view user_blockers_sql = R"sql(
SELECT r.name, r.status, coalesce(r.agent_version, ''),
    to_char(r.reported_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), coalesce(r.journal_id::text, ''),
    CASE WHEN r.supported THEN coalesce(nullif(r.head, ''), 'j0001') ELSE '' END,
    CASE WHEN r.supported THEN coalesce(nullif(r.oldest_unacked, ''), 'j0001') ELSE '' END,
    coalesce(least(r.depth, r.behind), 0), to_char(r.since AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), b.reason,
    EXISTS (SELECT FROM tapline.journal j WHERE j.journal_id = r.journal_id AND @replaced(j))
FROM report r JOIN tapline.user_revision w ON w.revision = $1,
LATERAL (SELECT CASE WHEN r.journal_id IS NULL THEN 0
    WHEN r.is_outdated THEN 4
    WHEN r.has_other_chain THEN 5
    WHEN r.head_ordinal < w.ordinal THEN 1
    WHEN r.behind > 0 AND r.oldest_ordinal < w.ordinal THEN 2
    WHEN r.ordered_ordinal < w.ordinal OR EXISTS (SELECT FROM in_force f WHERE f.is_rollback AND f.ordinal < w.ordinal) THEN 6
    WHEN r.attempt_state = 'running' THEN 7
    WHEN $2 = '' THEN NULL
    WHEN EXISTS (SELECT FROM (SELECT pour_id FROM tapline.receipt WHERE journal_id = r.journal_id AND volume_ml > 0
        ORDER BY epoch DESC, seq DESC LIMIT $3) p JOIN tapline.pour_value v ON v.pour_id = p.pour_id::text WHERE v.added ? $2) THEN 8
    WHEN least(r.depth, r.behind) > 0 AND EXISTS (SELECT FROM tapline.journal j
        WHERE j.journal_id = r.journal_id AND (@silent(j) OR @replaced(j))) THEN 9 END AS reason) b
WHERE b.reason IS NOT NULL ORDER BY r.name, r.journal_id
)sql";

constexpr std::string_view retiring_body_sql =
    "SELECT body FROM tapline.user_revision WHERE revision = $1 AND body LIKE '%Retired Column%'";

constexpr std::string_view taps_updated_sql = R"sql(
SELECT NOT EXISTS (SELECT FROM tapline.controller c WHERE @in_service(c)) OR EXISTS (
    SELECT FROM tapline.rollout_event e WHERE e.action = 'taps_updated' AND e.revision = $1
    AND NOT EXISTS (SELECT FROM tapline.rollout_event r WHERE r.action = 'rollback' AND r.at > e.at))
)sql";

// $1 PostgreSQL revisions
constexpr std::string_view dependent_sql = R"sql(
SELECT u.revision, u.requires_central, coalesce(nullif(p.revision, ''), 'j0001'), d.devices, d.example
FROM tapline.user_revision u JOIN chain p ON p.ordinal = u.ordinal - 1,
LATERAL (SELECT count(DISTINCT r.name) AS devices, coalesce(min(r.name), '') AS example FROM report r
    WHERE greatest(r.head_ordinal, r.ordered_ordinal) >= u.ordinal) d
WHERE u.requires_central = ANY ($1::text[]) AND (d.devices > 0 OR EXISTS (SELECT FROM in_force f WHERE NOT f.is_rollback AND f.ordinal >= u.ordinal))
ORDER BY u.ordinal LIMIT 1
)sql";

std::string streams(pg::Session& session) {
    const bool has_sides = level::has(session, level::Feature::epochs);
    return fleet_sql(fmt::format(fmt::runtime(streams_sql), has_sides ? sides_sql : no_sides_sql));
}

std::string with_user_reports(pg::Session& session, std::string_view select) {
    return fmt::format("{}{}{}", streams(session), fleet_sql(user_reports_sql), fleet_sql(select));
}

}  // namespace

const char* to_string(Reason reason) noexcept {
    switch (reason) {
        case Reason::never_seen:
            return "never_seen";
        case Reason::writes_old:
            return "writes_old";
        case Reason::holds_old:
            return "holds_old";
        case Reason::unknown:
            return "unknown";
        case Reason::not_reported:
            return "not_reported";
        case Reason::other_chain:
            return "other_chain";
        case Reason::rolling_back:
            return "rolling_back";
        case Reason::migrating:
            return "migrating";
        case Reason::writes_retired:
            return "writes_retired";
        case Reason::may_hold_retired:
            return "may_hold_retired";
    }
    return "unknown";
}

std::string why(const Blocker& blocker) {
    switch (blocker.reason) {
        case Reason::never_seen:
            return "is enrolled, but has never reported a journal";
        case Reason::writes_old:
            return blocker.rows == 0 ? fmt::format("writes {}", blocker.revision)
                                     : fmt::format(
                                           "writes {}, and {} in its journal",
                                           blocker.revision,
                                           counted(blocker.rows, "pour waits", "pours wait")
                                       );
        case Reason::holds_old:
            return fmt::format(
                "{} in its journal, the oldest written under {}",
                counted(blocker.rows, "pour waits", "pours wait"),
                blocker.oldest_unacked
            );
        case Reason::unknown:
            return fmt::format(
                "is at {} and its oldest pour is at {}; at least one of these revisions is unknown "
                "to central",
                blocker.revision.empty() ? "no revision" : blocker.revision,
                blocker.oldest_unacked.empty() ? "no revision" : blocker.oldest_unacked
            );
        case Reason::not_reported:
            return "hasn't reported its user revision";
        case Reason::other_chain:
            return fmt::format(
                "is at {}, but its revisions aren't the published ones", blocker.revision
            );
        case Reason::rolling_back:
            return fmt::format("is at {}, which is being rolled back", blocker.revision);
        case Reason::migrating:
            return "is still migrating, and may return to its previous revision";
        case Reason::writes_retired:
            return fmt::format(
                "wrote the retired column lately, and needs {} pours in a row without it",
                revision::pours_until_unused
            );
        case Reason::may_hold_retired:
            return fmt::format(
                "went silent while {} in its journal",
                counted(blocker.rows, "pour waited", "pours waited")
            );
    }
    return {};
}

std::vector<std::string> published_revisions(pg::Session& session) {
    if (!level::may(session, "user_revision")) {
        return {};
    }
    return pg::first_column(
        session.run("SELECT revision FROM tapline.user_revision ORDER BY ordinal")
    );
}

bool has_ever_published(pg::Session& session) {
    constexpr std::string_view sql =
        "SELECT coalesce(pg_relation_size(to_regclass('tapline.user_revision')) > 0, false)";
    return session.run(sql)[0].boolean(0);
}

std::optional<Dependent> find_dependent(
    pg::Session& session, const std::vector<std::string>& removed
) {
    if (removed.empty() || !has_ever_published(session)) {
        return std::nullopt;
    }
    if (!level::may(session, "user_revision")) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            "this role may not read the journal revisions, so it can't tell whether devices need "
            "what it would remove",
            "run this as the database's owner"
        );
    }
    pg::ArrayBuilder ids;
    for (const std::string& id : removed) {
        ids.text(id);
    }
    const pg::Result rows = session.query(with_user_reports(session, dependent_sql), ids);
    return rows.empty() ? std::nullopt : std::optional(pg::decode<Dependent>(rows[0]));
}

std::string why(const Dependent& dependent) {
    return fmt::format(
        "the journal revision {} requires {}, and {}",
        dependent.revision,
        dependent.requires_central,
        dependent.devices == 0 ? "its rollout is in force"
                               : fmt::format(
                                     "{} it, such as {}",
                                     counted(dependent.devices, "device has", "devices have"),
                                     dependent.example
                                 )
    );
}

std::string published_retirement(pg::Session& session, const std::string& id) {
    if (!std::ranges::contains(published_revisions(session), id)) {
        return {};
    }
    const pg::Result body = session.query(retiring_body_sql, id);
    return body.empty()
               ? ""
               : revision::retired_column(
                     revision::parse_user_revision({id + ".sql", std::string(body[0].text(0))})
                 );
}

bool are_taps_updated(pg::Session& session, const std::string& id) {
    return session.query(fleet_sql(taps_updated_sql), id)[0].boolean(0);
}

std::vector<Blocker> blockers(pg::Session& session, const std::string& required) {
    std::vector<Blocker> found;
    const pg::Result rows =
        std::ranges::contains(published_revisions(session), required)
            ? session.query(
                  with_user_reports(session, user_blockers_sql),
                  required,
                  published_retirement(session, required),
                  revision::pours_until_unused
              )
            : session.query(streams(session) + fleet_sql(blockers_sql), required);
    for (const pg::Row row : rows) {
        Blocker& blocker = found.emplace_back();
        std::int64_t reason = 0;
        pg::decode_into(
            row,
            blocker.controller,
            blocker.status,
            blocker.agent_version,
            blocker.last_seen,
            blocker.journal_id,
            blocker.revision,
            blocker.oldest_unacked,
            blocker.rows,
            blocker.since,
            reason,
            blocker.is_replaced
        );
        blocker.reason = static_cast<Reason>(reason);
    }
    return found;
}

}  // namespace tapline::compat
