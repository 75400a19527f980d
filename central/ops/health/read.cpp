#include "central/ops/health/read.hpp"

#include <algorithm>
#include <array>

#include "central/db/access/grants.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/findings.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/columns.hpp"
#include "central/ops/health/history_watch.hpp"
#include "central/ops/health/read_pours.hpp"
#include "central/ops/health/read_server.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"

namespace tapline::health {

namespace {

// A hold that ends in 9999 is a pause, whose end nobody knows.
constexpr std::string_view safety_sql = R"sql(
SELECT (SELECT max(begun_at) FROM tapline.backup WHERE verified_at IS NOT NULL AND (fault IS NULL OR copied_at IS NOT NULL)),
    h.opened_at, CASE WHEN h.ends_at < '9999-01-01Z' THEN h.ends_at END, left(h.reason, 300)
FROM (SELECT) one
LEFT JOIN tapline.hold h ON h.closed_at IS NULL AND (h.ends_at IS NULL OR h.ends_at > now())
)sql";

constexpr std::string_view offsite_sql = R"sql(
SELECT (SELECT updated_at FROM tapline.setting WHERE key = 'backup.copy_required'),
    coalesce((SELECT 'the copy command began over an hour ago, and hasn''t ended' FROM tapline.setting
        WHERE key = 'backup.copy_begun' AND updated_at < now() - interval '1 hour'),
        (SELECT left(value, 300) FROM tapline.setting WHERE key = 'backup.copy_error')),
    (SELECT max(begun_at) FROM tapline.backup WHERE copied_at IS NOT NULL),
    EXISTS (SELECT FROM tapline.setting WHERE key = 'backup.copy_unchecked')
)sql";

constexpr std::string_view failed_decision_sql =
    "SELECT failure FROM tapline.decision WHERE is_lost AND failure IS NOT NULL"
    " ORDER BY decided_at LIMIT 1";

constexpr std::string_view verified_backups_sql =
    "SELECT backup_id, host, directory, fault FROM tapline.backup WHERE verified_at IS NOT NULL"
    " ORDER BY begun_at DESC LIMIT 1000";

constexpr std::string_view kinds_sql = R"sql(
SELECT code, count(*), min(created_at), max(quarantine_id) FROM tapline.quarantine
WHERE state = 'waiting' GROUP BY code ORDER BY 3, 1 LIMIT 100
)sql";

constexpr std::string_view gap_since_rollout_sql = R"sql(
SELECT FROM tapline.gap WHERE cause IN ('restore', 'device') AND noticed_at > ALL (SELECT started_at FROM tapline.rollout)
)sql";

std::set<std::string> read_lost_revisions(pg::Session& session, const rollout::Overview& overview) {
    std::set<std::string> heads;
    for (const auto& [journal, reason] : overview.journals) {
        if (reason == rollout::Reason::other_chain && journal.online && journal.accepts_remote &&
            !overview.plan.ordinal_of(journal.head)) {
            heads.insert(journal.head);
        }
    }
    return heads.empty() || session.run(gap_since_rollout_sql).empty() ? std::set<std::string>()
                                                                       : heads;
}

void read_flags(pg::Session& session, State& state) {
    for (const pours::FlagCount& flag : pours::count_unseen(session).by_flag) {
        if (flag.pours > 0) {
            const When since = read_time(session, flag.oldest_us.value_or(0) / 1'000'000);
            state.flags.push_back({flag.name, flag.pours, since});
        }
    }
}

void read_gaps(pg::Session& session, State& state) {
    for (const settle::Gap& gap : settle::list_gaps(session, settle::GapFilter::unseen)) {
        const When from = when_of(in_zone(session, gap.lost_from));
        state.gaps.push_back({gap.id, from, when_of(in_zone(session, gap.lost_until))});
    }
    for (const settle::UnheardJournal& journal : settle::list_unheard_journals(session)) {
        if (journal.is_replaced) {
            state.journals_in_gap.emplace_back(journal.device, journal.id);
        }
    }
    for (const pg::Row row : session.run(failed_decision_sql)) {
        state.failed_decision = row.text(0);
    }
}

void read_safety(pg::Session& session, State& state) {
    pg::decode_into(
        session.run(safety_sql)[0],
        state.backup,
        state.hold_since,
        state.hold_until,
        state.hold_reason
    );
    auto& [required_since, error, newest, is_unchecked] = state.offsite;
    pg::decode_into(session.run(offsite_sql)[0], required_since, error, newest, is_unchecked);
    state.backups = read_verified_backups(session);
}

/// Not choose_rules: settling shares what that remembers, and may have another role's rights.
void read_rules_fit(pg::Session& session, State& state) {
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    if (!fit) {
        state.no_rules = fit.error();
    } else {
        const bar::Rules& rules = **fit;
        for (const bar::Right& right : rules.rights) {
            state.rule_tables.insert(right.table);
        }
        state.only_records = !rules.charges();
        state.stopped_histories = read_stopped_histories(session, rules);
        state.value_problems = pours::read_value_problems(session, rules);
    }
}

const char* unread_code(const Error& error) {
    // PostgreSQL's data_corrupted, index_corrupted and io_error.
    constexpr std::array<std::string_view, 3> damage{"XX001", "XX002", "58030"};
    const std::string& code = error.code();
    if (std::ranges::contains(damage, error.sqlstate())) {
        return "database_damaged";
    }
    if (code == "lock_timeout" || code == "canceled") {
        return "unread_busy";
    }
    const bool is_denied = code == "insufficient_privilege" || code == "missing_grants";
    return is_denied ? "unread_denied" : "unread";
}

}  // namespace

std::vector<VerifiedBackup> read_verified_backups(pg::Session& session) {
    return pg::decode_all<VerifiedBackup>(session.run(verified_backups_sql));
}

When read_now(pg::Session& session) {
    return when_of(session.run("SELECT now()")[0].text(0));
}

std::string in_zone(pg::Session& session, const std::string& time) {
    return time.empty() ? time : session.text("SELECT $1::timestamptz", time);
}

std::vector<QuarantineKind> read_quarantine_kinds(pg::Session& session) {
    return pg::decode_all<QuarantineKind>(session.run(kinds_sql));
}

std::optional<RolloutStatus> read_rollout(pg::Session& session) {
    auto overview = rollout::read_overview(session);
    if (!overview) {
        return std::nullopt;
    }
    const When paused = overview->pause ? when_of(in_zone(session, overview->pause->at)) : When();
    std::set<std::string> lost = read_lost_revisions(session, *overview);
    return RolloutStatus{std::move(*overview), paused, std::move(lost)};
}

void read_part(
    pg::Session& session, State& state, const char* name, const std::function<void()>& read
) {
    try {
        read();
    } catch (const Error& error) {
        if (!session.is_open()) {
            throw;
        }
        state.unread[name] = {printable_message(error.what()), unread_code(error)};
    }
}

void read_stale_grants(pg::Session& session, State& state) {
    read_part(session, state, "revisions", [&] {
        state.stale_roles = access::roles_with_stale_grants(session);
    });
}

State read_server_state(pg::Session& session) {
    State state;
    state.now = read_now(session);
    read_part(session, state, "safety", [&] { read_safety(session, state); });
    read_part(session, state, "gaps", [&] { read_gaps(session, state); });
    read_part(session, state, "rules", [&] { read_rules_fit(session, state); });
    read_part(session, state, "database", [&] { state.database = read_database_server(session); });
    read_part(session, state, "replication", [&] {
        state.replication = read_replication(session);
    });
    read_part(session, state, "centrals", [&] { state.centrals = read_centrals(session); });
    read_part(session, state, "alerts", [&] { state.alerts = read_alert_delivery(session); });
    read_part(session, state, "durability", [&] {
        state.disabled_settings = read_disabled_settings(session);
    });
    read_part(session, state, "checks", [&] { state.checks = read_check_results(session); });
    return state;
}

State read_state(pg::Session& session, IdleTapFinder& idle_taps) {
    State state = read_server_state(session);
    const auto part = [&](const char* name, const std::function<void()>& read) {
        read_part(session, state, name, read);
    };
    part("devices", [&] { state.devices = read_devices(session, std::nullopt); });
    part("transactions", [&] {
        state.open_transactions = read_open_transactions(session);
        state.table_locks = read_table_locks(session, state.rule_tables);
    });
    part("activity", [&] {
        if (!state.devices.empty() && !mark_stored_activity(state)) {
            idle_taps.mark(session, state.now, state.devices);
        }
    });
    part("quarantine", [&] { state.quarantine = read_quarantine_kinds(session); });
    part("flags", [&] { read_flags(session, state); });
    part("outages", [&] { state.outages = read_outages(session); });
    part("rollout", [&] { state.rollout = read_rollout(session); });
    return state;
}

}  // namespace tapline::health
