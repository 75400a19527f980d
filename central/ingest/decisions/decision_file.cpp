#include "central/ingest/decisions/decision_file.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/net/url.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::decisions {

namespace {

// Gives the bar's identity, which every backup has, and the time before which all decisions are in
// a backup that a recovery would use. Some more days serve those who choose an earlier one.
constexpr std::string_view scope_sql = R"sql(
SELECT left(encode(sha256(k.secret), 'hex'), 16) AS bar, coalesce((
    SELECT max(b.begun_at) FROM tapline.backup b WHERE b.verified_at IS NOT NULL AND b.begun_at < now() - interval '3 days'
        AND (b.copied_at IS NOT NULL OR NOT EXISTS (SELECT FROM tapline.setting WHERE key = 'backup.copy_required'))),
    '-infinity') AS since
FROM tapline.evidence_key k
)sql";

// {} is scope_sql, here and below. Gives no row before the first backup.
constexpr std::string_view state_sql = R"sql(
SELECT current_database(), concat_ws(' ', s.bar, s.since, (SELECT ROW(count(*), sum(xmin::text::bigint)) FROM tapline.decision))
FROM ({}) s WHERE EXISTS (SELECT FROM tapline.backup) AND NOT pg_is_in_recovery()
)sql";

// $1 the file's text. It fails while pg_restore hasn't made the table's key yet.
constexpr std::string_view import_sql = R"sql(
INSERT INTO tapline.decision (decision_id, decided_at, kind, subject, details, who, reason, is_lost)
SELECT d.decision_id, d.decided_at, d.kind, d.subject, d.details, d.who, d.reason, true
FROM ({}) s, jsonb_populate_recordset(NULL::tapline.decision, $1::jsonb -> 'decisions') d
WHERE $1::jsonb ->> 'bar' = s.bar AND d.decided_at >= s.since
ON CONFLICT (decision_id) DO NOTHING
)sql";

// A lost decision waits three months for its pour.
constexpr std::string_view prune_sql = R"sql(
DELETE FROM tapline.decision d USING ({}) s
WHERE d.decided_at < s.since AND (NOT d.is_lost OR d.decided_at < now() - interval '90 days')
)sql";

constexpr std::string_view export_sql = R"sql(
SELECT json_build_object('format', 1, 'bar', s.bar, 'database', current_database(),
    'decisions', (SELECT coalesce(json_agg(d ORDER BY d.decided_at, d.decision_id), '[]') FROM (
        SELECT decision_id, to_char(decided_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') AS decided_at,
            kind, subject, details, who, reason FROM tapline.decision) d))
FROM ({}) s
)sql";

constexpr std::string_view lock_file_sql =
    "SELECT pg_advisory_xact_lock(hashtextextended('tapline.decision', 0))";

nlohmann::json parse_decisions(const std::string& text) {
    std::string problem = "it was written by another release";
    try {
        auto json = parse_json<nlohmann::json>(text);
        if (json.at("format") == 1) {
            return json;
        }
    } catch (const nlohmann::json::exception& failure) {
        problem = failure.what();
    }
    throw Error(
        ErrorKind::data,
        "decisions_file",
        "the file of recent decisions can't be read: " + problem,
        "repeat the refunds, write-offs, revocations and erasures since the backup by hand"
    );
}

}  // namespace

std::filesystem::path file_of(const std::filesystem::path& backups, const std::string& database) {
    return backups / (percent_encoded(database) + file_suffix);
}

void import_decisions(pg::Session& session, const std::string& text) {
    session.query(fmt::format(import_sql, scope_sql), parse_decisions(text).dump());
}

bool has_decisions_of(const std::string& text, const std::string& database) {
    const auto json = parse_decisions(text);
    return json.value("database", "") == database &&
           !json.value("decisions", nlohmann::json()).empty();
}

void DecisionKeeper::keep(pg::Session& session) {
    const pg::Result state = session.run(fmt::format(state_sql, scope_sql));
    if (state.empty() || state[0].text(1) == kept_state_) {
        return;
    }
    const auto file = file_of(backups_, std::string(state[0].text(0)));
    pg::Transaction transaction(session);
    session.run(lock_file_sql);
    const auto stored = read_file_if_exists(file, max_file_bytes);
    try {
        if (stored) {
            import_decisions(session, *stored);
        }
    } catch (const Error& error) {
        if (error.code() != "decisions_file") {
            throw;
        }
        spdlog::warn("{} is written anew: {}", file.string(), error.what());
    }
    session.run(fmt::format(prune_sql, scope_sql));
    // A machine that takes no backups, such as an operator's own, keeps no file.
    const std::string text = session.text(fmt::format(export_sql, scope_sql)) + "\n";
    const bool has_directory = std::filesystem::is_directory(backups_);
    if (text != stored && has_directory) {
        write_secret_file(file, text);
        give_to_directory_owner(file);
    }
    transaction.commit();
    kept_state_ = has_directory ? state[0].text(1) : "";
}

}  // namespace tapline::decisions
