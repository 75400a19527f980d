#include "central/ops/alerts/store.hpp"

#include <algorithm>
#include <array>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ops/alerts/messages.hpp"

namespace tapline::alerts {

namespace {

constexpr std::array<std::string_view, 3> phase_names{"pending", "firing", "resolved"};

// The row's lock makes centrals take turns. $1 when the state was read, $2 the longest pause.
// A last check in the future means that the clock was set back.
constexpr std::string_view begin_check_sql = R"sql(
INSERT INTO tapline.alert_check AS c (checked_at) VALUES (to_timestamp($1::bigint))
ON CONFLICT (singleton) DO UPDATE SET checked_at = excluded.checked_at,
    resumed_at = CASE WHEN abs(extract(epoch FROM excluded.checked_at - c.checked_at)) > $2::bigint
        THEN excluded.checked_at ELSE c.resumed_at END
WHERE c.checked_at <= excluded.checked_at OR c.checked_at > clock_timestamp()
RETURNING coalesce(extract(epoch FROM resumed_at)::bigint, 0)
)sql";

constexpr std::string_view select_alerts_sql = R"sql(
SELECT code, subject, bar, device, summary, state, extract(epoch FROM began_at)::bigint,
    coalesce(extract(epoch FROM cleared_at)::bigint, 0), recurring, severity
FROM tapline.alert
)sql";

constexpr pg::Statement upsert_alert{"alert_upsert", R"sql(
INSERT INTO tapline.alert (code, subject, bar, device, summary, state, began_at, cleared_at, recurring, severity)
VALUES ($1, $2, $3, $4, $5, $6, to_timestamp($7::bigint), to_timestamp(nullif($8::bigint, 0)), $9, nullif($10, ''))
ON CONFLICT (code, subject) DO UPDATE SET bar = excluded.bar, device = excluded.device,
    summary = excluded.summary, state = excluded.state, began_at = excluded.began_at,
    cleared_at = excluded.cleared_at, recurring = excluded.recurring, severity = excluded.severity
)sql"};

constexpr pg::Statement delete_alert{
    "alert_delete", "DELETE FROM tapline.alert WHERE code = $1 AND subject = $2"};

// A dropped message leaves one row for its webhook, until another message gets through. That row's
// receiver and time keep it from being sent or from expiring. $1 a message, or NULL for all
// that are a day old; $2 its error.
constexpr std::string_view drop_messages_sql = R"sql(
WITH dropped AS (
    DELETE FROM tapline.alert_outbox WHERE coalesce(message_id = $1::bigint, queued_at < now() - interval '1 day')
    RETURNING receiver || ' dropped' AS receiver, last_error),
earlier AS (DELETE FROM tapline.alert_outbox WHERE receiver IN (SELECT receiver FROM dropped)),
noted AS (
    INSERT INTO tapline.alert_outbox (receiver, message, queued_at, due_at, last_error)
    SELECT receiver, '', 'infinity', 'infinity', coalesce($2::text, nullif(max(last_error), ''), 'a message has expired')
    FROM dropped GROUP BY receiver)
SELECT count(*) FROM dropped
)sql";

// $1 the webhooks in the settings. The failures of a replaced one are no problem any more.
constexpr std::string_view forget_other_receivers_sql = R"sql(
WITH noted AS (DELETE FROM tapline.alert_outbox WHERE message = '' AND split_part(receiver, ' ', 1) <> ALL ($1::text[]))
UPDATE tapline.alert_outbox SET last_error = '' WHERE message <> '' AND last_error <> '' AND receiver <> ALL ($1::text[])
)sql";

constexpr std::string_view backlog_sql = R"sql(
SELECT count(*) FILTER (WHERE receiver = $1), (array_agg(last_error ORDER BY due_at) FILTER (WHERE last_error <> ''))[1]
FROM tapline.alert_outbox WHERE split_part(receiver, ' ', 1) = $1
)sql";

constexpr pg::Statement claim_message{"alert_claim", R"sql(
UPDATE tapline.alert_outbox SET due_at = now() + interval '1 minute', attempts = attempts + 1
WHERE message_id = (SELECT min(message_id) FROM tapline.alert_outbox WHERE receiver = $1) AND due_at <= now()
RETURNING message_id, message, attempts, extract(epoch FROM now() - queued_at)::bigint
)sql"};

// Messages have dashes and quotes that an encoding such as LATIN1 lacks, so they pass unconverted.
constexpr std::string_view unconverted_text_sql = "SET LOCAL client_encoding = 'SQL_ASCII'";

void write_changes(pg::Session& session, const Alerts& before, const Alerts& after) {
    for (const auto& [key, alert] : before) {
        if (!after.contains(key)) {
            session.exec(delete_alert, alert.code, alert.subject);
        }
    }
    for (const auto& [key, alert] : after) {
        if (before.contains(key) && before.at(key) == alert) {
            continue;
        }
        session.exec(
            upsert_alert,
            alert.code,
            alert.subject,
            alert.bar,
            alert.device,
            alert.summary,
            phase_names.at(static_cast<std::size_t>(alert.phase)),
            alert.began_s,
            alert.cleared_s,
            alert.recurring,
            alert.severity ? severity_name(*alert.severity) : ""
        );
    }
}

}  // namespace

Alerts read_alerts(pg::Session& session) {
    Alerts alerts;
    for (const pg::Row row : session.run(select_alerts_sql)) {
        Alert alert;
        std::string_view phase;
        std::string_view severity;
        pg::decode_into(
            row,
            alert.code,
            alert.subject,
            alert.bar,
            alert.device,
            alert.summary,
            phase,
            alert.began_s,
            alert.cleared_s,
            alert.recurring,
            severity
        );
        alert.severity = parse_severity(severity);
        alert.phase =
            static_cast<Phase>(std::ranges::find(phase_names, phase) - phase_names.begin());
        alerts[{alert.code, alert.subject}] = alert;
    }
    return alerts;
}

std::int64_t record(pg::Session& session, Situation situation, const Settings& settings) {
    pg::Transaction transaction(session);
    const pg::Result check =
        session.query(begin_check_sql, situation.state.now.utc_s, longest_pause_s(settings));
    if (check.empty()) {
        return 0;
    }
    situation.resumed_s = check[0].integer(0);
    session.run(unconverted_text_sql);
    const Alerts before = read_alerts(session);
    Alerts after = before;
    const News news = advance(after, situation, settings);
    write_changes(session, before, after);
    for (const webhook::Message& message : compose(news, situation.state)) {
        for (const webhook::Receiver& receiver : settings.receivers) {
            session.query(
                "INSERT INTO tapline.alert_outbox (receiver, message) VALUES ($1, $2)",
                receiver.id(),
                message.json
            );
        }
    }
    const std::optional<std::string> null;
    const std::int64_t expired = session.integer(drop_messages_sql, null, null);
    const std::string receivers = pg::array_literal(settings.receivers, &webhook::Receiver::id);
    session.query(forget_other_receivers_sql, receivers);
    transaction.commit();
    return expired;
}

std::optional<Queued> claim(pg::Session& session, const webhook::Receiver& receiver) {
    pg::Transaction transaction(session, unconverted_text_sql);
    const pg::Result rows = session.exec(claim_message, receiver.id());
    transaction.commit();
    return rows.empty() ? std::nullopt : std::optional(pg::decode<Queued>(rows[0]));
}

void remove_message(pg::Session& session, std::int64_t id) {
    session.query("DELETE FROM tapline.alert_outbox WHERE message_id = $1", id);
}

void drop_message(pg::Session& session, std::int64_t id, const std::string& error) {
    session.query(drop_messages_sql, id, error);
}

void note_delivery(pg::Session& session, const webhook::Receiver& receiver) {
    session.query(
        "DELETE FROM tapline.alert_outbox WHERE receiver = $1 || ' dropped'", receiver.id()
    );
}

void retry_later(
    pg::Session& session, std::int64_t id, std::int64_t wait_s, const std::string& error
) {
    session.query(
        "UPDATE tapline.alert_outbox SET due_at = now() + make_interval(secs => $2::bigint),"
        " last_error = $3 WHERE message_id = $1",
        id,
        wait_s,
        error
    );
}

Backlog read_backlog(pg::Session& session, const webhook::Receiver& receiver) {
    return pg::decode<Backlog>(session.query(backlog_sql, receiver.id())[0]);
}

std::optional<std::int64_t> seconds_since_check(pg::Session& session) {
    const pg::Result age = session.run(
        "SELECT extract(epoch FROM now() - max(checked_at))::bigint FROM tapline.alert_check"
    );
    return age[0].optional_integer(0);
}

}  // namespace tapline::alerts
