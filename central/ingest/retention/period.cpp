#include "central/ingest/retention/period.hpp"

#include <chrono>
#include <set>
#include <string_view>
#include <thread>
#include <tuple>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/kegs.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/reconcile/journals.hpp"
#include "central/ingest/reconcile/read_accounts.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::retention {

namespace {

using reconcile::Account;
using reconcile::Subject;

constexpr int max_transaction_polls = 50;
constexpr std::chrono::milliseconds transaction_poll_pause{100};

constexpr std::string_view periods_sql = R"sql(
SELECT p.period_id, to_char(p.ends_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    to_char(p.closed_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), p.who, p.reason,
    to_char(p.archived_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    coalesce(sum(j.receipts), 0)::bigint, coalesce(sum(j.volume_ml), 0)::bigint, coalesce(sum(j.amount) * 100, 0)::bigint
FROM tapline.period p LEFT JOIN tapline.period_journal j USING (period_id)
GROUP BY p.period_id ORDER BY p.period_id
)sql";

constexpr std::string_view period_end_sql = R"sql(
SELECT to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), e.at > now() FROM unnest($1::timestamptz[]) AS e (at)
)sql";

// $1 the period's end, $2 the transactions of the previous poll or NULL. Only a privileged role
// sees when another role's transaction began, so an unknown one is taken to be up to a day old.
constexpr std::string_view older_transactions_sql = R"sql(
SELECT array_agg(l.virtualxid)::text, min(l.pid) FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
WHERE l.locktype = 'virtualxid' AND l.mode = 'ExclusiveLock' AND l.pid <> pg_backend_pid()
AND a.datname = current_database() AND a.usesysid IS NOT NULL
AND coalesce(a.xact_start, now() - interval '1 day') <= $1::timestamptz
AND ($2::text[] IS NULL OR l.virtualxid = ANY ($2::text[]))
)sql";

constexpr std::string_view unseen_gap_sql = R"sql(
SELECT min(g.gap_id) FROM tapline.gap g WHERE g.cause IN ('restore', 'device') AND g.seen_at IS NULL AND g.lost_from <= $1::timestamptz
)sql";

constexpr std::string_view doubtful_pours_sql = R"sql(
SELECT count(*) FROM tapline.receipt r WHERE {} AND r.settled_at <= $1::timestamptz AND ({}) & $2::int <> 0
)sql";

constexpr std::string_view insert_period_sql = R"sql(
INSERT INTO tapline.period (period_id, ends_at, who, reason)
SELECT coalesce(max(p.period_id), 0) + 1, $1::timestamptz, $2::text, $3::text FROM tapline.period p RETURNING period_id
)sql";

constexpr std::string_view insert_totals_sql = R"sql(
INSERT INTO tapline.period_journal (period_id, journal_id, epoch, last_seq, receipts, volume_ml, amount)
SELECT $1::int, r.journal_id, r.epoch, max(r.seq), count(*), sum(r.volume_ml), sum(r.amount) FROM tapline.receipt r
WHERE {open} AND (r.settled_at IS NULL OR r.settled_at <= $2::timestamptz) GROUP BY r.journal_id, r.epoch
)sql";

constexpr std::string_view store_balances_sql = R"sql(
INSERT INTO tapline.period_balance (period_id, subject, subject_id, value)
SELECT $1::int, $2::text, i.id, coalesce(i.value, 0) FROM unnest($3::text[], $4::bigint[]) AS i (id, value)
ON CONFLICT (period_id, subject, subject_id) DO UPDATE SET value = excluded.value
)sql";

std::string past_time(pg::Session& session, std::int64_t time_us) {
    pg::ArrayBuilder time;
    time.timestamp_us(time_us);
    const pg::Result end = session.query(period_end_sql, time);
    if (end[0].boolean(1)) {
        throw Error(
            ErrorKind::usage,
            "future_period",
            fmt::format("{} is in the future", end[0].text(0)),
            "a period can be closed only after its end; check the time and its zone"
        );
    }
    return std::string(end[0].text(0));
}

/// A row is dated at the start of its transaction, so an open one could still add to the period.
void wait_for_older_transactions(pg::Session& session, const std::string& ends_at) {
    pg::Result open = session.query(older_transactions_sql, ends_at, nullptr);
    for (int poll = 0; !open[0].is_null(0); ++poll) {
        if (poll == max_transaction_polls) {
            throw Error(
                ErrorKind::refused,
                "open_transaction",
                fmt::format(
                    "a transaction that may have begun in the period is still open (PostgreSQL "
                    "process {})",
                    open[0].text(1)
                ),
                "try again when it has ended, or end the period earlier"
            );
        }
        std::this_thread::sleep_for(transaction_poll_pause);
        open = session.query(older_transactions_sql, ends_at, open[0].text(0));
    }
}

/// A charge that may be wrong could no longer be corrected after the close.
void require_reviewed(pg::Session& session, const std::string& ends_at) {
    if (const auto gap = session.query(unseen_gap_sql, ends_at)[0].optional_integer(0)) {
        throw Error(
            ErrorKind::refused,
            "unseen_gap",
            fmt::format("the period can't be closed: gap {} is open", *gap),
            "enter the lost data, then run `tapline-central gap close`"
        );
    }
    const std::string sql =
        fmt::format(doubtful_pours_sql, pours::recently_flagged_sql(), pours::unseen_flags_sql());
    const settle::Flags doubts = settle::flag_history_lost | settle::flag_assignment_uncertain;
    if (const std::int64_t count = session.integer(sql, ends_at, doubts); count > 0) {
        throw Error(
            ErrorKind::refused,
            "unseen_flags",
            fmt::format(
                "the period can't be closed: it has {} with the unseen flag history_lost or "
                "assignment_uncertain",
                counted(count, "pour")
            ),
            "run `tapline-central pours list --unseen`, correct the wrong ones, and then run "
            "`tapline-central pours seen --flag history_lost,assignment_uncertain`"
        );
    }
}

/// Returns all guests and kegs. A difference could no longer be explained after the close.
std::vector<Account> require_reconciled(const reconcile::Books& books) {
    std::vector<Account> accounts;
    std::int64_t differences = 0;
    if (books.has_accounts()) {
        for (const Subject subject : {Subject::guest, Subject::keg}) {
            for (Account& account : read_checked_accounts(books, subject, std::nullopt)) {
                differences += account.balanced() || account.erased ? 0 : 1;
                accounts.push_back(std::move(account));
            }
        }
    }
    for (const auto& journal : read_journals(books, std::nullopt)) {
        differences += journal.fault_count;
    }
    if (differences > 0) {
        throw Error(
            ErrorKind::refused,
            "not_reconciled",
            fmt::format(
                "the period can't be closed: `reconcile` finds {}",
                counted(differences, "difference")
            ),
            "run `tapline-central reconcile`, and repair what it lists or accept it with "
            "--accept-repair"
        );
    }
    return accounts;
}

/// Every account balances now, so its value at the period's end is today's minus what has moved
/// since. That is the difference which `reconcile` finds if the account opens with zero.
void carry_forward(
    const reconcile::Books& closed,
    std::int64_t period_id,
    Subject subject,
    const std::vector<Account>& accounts
) {
    pg::ArrayBuilder ids, values;
    std::set<std::string_view> ran_dry;
    for (const Account& account : accounts) {
        if (account.subject == subject && account.opening &&
            account.opened_at <= *closed.closed_through()) {
            ids.text(account.id);
        }
        if (account.never_there > 0) {
            ran_dry.insert(account.id);
        }
    }
    if (ids.empty()) {
        return;
    }
    closed.session().query(store_balances_sql, period_id, to_string(subject), ids, nullptr);
    // Without statistics the planner expects one opening, and reads all receipts for each.
    closed.session().run("ANALYZE tapline.period, tapline.period_balance");
    ids.clear();
    for (Account& account : read_accounts(closed, subject, std::nullopt)) {
        if (account.opened_at != *closed.closed_through()) {
            continue;
        }
        if (account.changes < 0 && ran_dry.contains(account.id)) {
            account.never_there = flow_beyond(account, read_trail(closed, account));
        }
        ids.text(account.id);
        values.integer(account.difference());
    }
    closed.session().query(store_balances_sql, period_id, to_string(subject), ids, values);
}

}  // namespace

std::vector<Period> list_periods(pg::Session& session) {
    return pg::decode_all<Period>(session.run(periods_sql));
}

Closing close_period(
    pg::Session& session,
    std::int64_t ends_us,
    const reconcile::Justification& justification,
    bool dry_run
) {
    if (!dry_run) {
        justification.validate();
    }
    const std::string ends_at = past_time(session, ends_us);
    wait_for_older_transactions(session, ends_at);
    reconcile::WriteTransaction transaction(session);
    const reconcile::Books open(session);
    if (open.closed_through() == ends_at) {
        return {list_periods(session).back(), false};
    }
    if (open.closed_through() > ends_at) {
        throw Error(
            ErrorKind::refused,
            "period_closed",
            fmt::format("everything up to {} is closed already", *open.closed_through()),
            "a new period must end later; see `tapline-central period list`"
        );
    }
    require_reviewed(session, ends_at);
    const std::vector<Account> accounts = require_reconciled(open);
    const std::int64_t period_id =
        session.integer(insert_period_sql, ends_at, justification.who, justification.reason);
    std::ignore = open.query(insert_totals_sql, period_id, ends_at);
    const reconcile::Books closed(session);
    carry_forward(closed, period_id, Subject::guest, accounts);
    carry_forward(closed, period_id, Subject::keg, accounts);
    pours::carry_kegs_forward(session, pours::Store(session).rules(), ends_at);
    Closing closing{list_periods(session).back(), true};
    if (dry_run) {
        return closing;
    }
    test_stop_at("period.commit");
    transaction.commit();
    test_stop_at("period.committed");
    return closing;
}

}  // namespace tapline::retention
