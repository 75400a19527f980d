#include "central/ingest/hold/hold.hpp"

#include <algorithm>
#include <map>
#include <thread>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/quote.hpp"
#include "central/ingest/hold/buffer.hpp"
#include "central/ingest/hold/temporary_prices.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::hold {

namespace {

// A pause ends as long after the start of 9999 as its deadline is after opened_at, or on the last
// day of that year if it has no deadline. with_pause_terms() fills in {paused} and {deadline}.
constexpr std::string_view paused_term = "coalesce(h.ends_at >= '9999-01-01Z', false)";
constexpr std::string_view deadline_term =
    "CASE WHEN h.ends_at < '9999-01-01Z' THEN h.ends_at "
    "ELSE h.opened_at + (nullif(h.ends_at, '9999-12-31Z') - '9999-01-01Z') END";
constexpr std::string_view pause_sql =
    "UPDATE tapline.hold h SET ends_at = CASE WHEN $2::boolean THEN '9999-12-31Z' "
    "WHEN {paused} THEN h.ends_at ELSE timestamptz '9999-01-01Z' + (h.ends_at - h.opened_at) END "
    "WHERE closed_at IS NULL AND ends_at > clock_timestamp() AND reason = $1";
constexpr std::string_view peek_sql =
    "SELECT h.reason, {paused}, coalesce({deadline} <= clock_timestamp(), false) "
    "FROM tapline.hold h WHERE h.closed_at IS NULL";
// The gateway's role can't read frozen_role, but anybody can read the settings of roles.
constexpr std::string_view may_thaw_sql =
    "SELECT has_table_privilege('tapline.hold', 'UPDATE'), string_agg(r.rolname, ', '), "
    "to_regprocedure('tapline.thaw_overdue_roles()') IS NOT NULL "
    "FROM pg_db_role_setting s JOIN pg_roles r ON r.oid = s.setrole "
    "JOIN pg_database d ON d.oid = s.setdatabase AND d.datname = current_database() "
    "WHERE 'default_transaction_read_only=on' = ANY (s.setconfig)";
constexpr std::string_view thaw_overdue_sql = "SELECT tapline.thaw_overdue_roles()";
constexpr std::string_view find_sql =
    "SELECT h.hold_id, h.reason, h.opened_by, "
    "to_char(h.opened_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), "
    "to_char(h.ends_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), "
    "coalesce(ceil(extract(epoch FROM h.ends_at - clock_timestamp()))::bigint, 0), "
    "h.drained_at IS NOT NULL, CASE WHEN h.thawed_at IS NULL THEN h.frozen_role END, {paused}, "
    "to_char({deadline} AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), "
    "h.ends_at IS NOT NULL AND h.ends_at <= clock_timestamp() "
    "FROM tapline.hold h WHERE h.closed_at IS NULL FOR UPDATE";
constexpr std::string_view insert_sql =
    "INSERT INTO tapline.hold (reason, opened_by, opened_at, ends_at, spread_s, frozen_role, "
    "frozen_before) SELECT $1, $2, clock_timestamp(), clock_timestamp() + make_interval(secs => "
    "$3::double precision), coalesce($4::integer, least(120, "
    "(SELECT count(*) FROM tapline.journal) / 50)::integer), nullif($5, ''), (SELECT "
    "split_part(s.setting, '=', 2) "
    "FROM pg_db_role_setting d JOIN pg_roles r ON r.oid = d.setrole AND r.rolname = $5 "
    "JOIN pg_database b ON b.oid = d.setdatabase AND b.datname = current_database(), "
    "unnest(d.setconfig) AS s(setting) WHERE s.setting LIKE 'default_transaction_read_only=%')";
constexpr std::string_view drained_sql =
    "UPDATE tapline.hold SET drained_at = clock_timestamp() WHERE closed_at IS NULL";
constexpr std::string_view prolong_sql =
    "UPDATE tapline.hold h "
    "SET ends_at = ends_at + (clock_timestamp() + make_interval(secs => $2::integer) - {deadline}) "
    "WHERE closed_at IS NULL AND ends_at > clock_timestamp() "
    "AND {deadline} < clock_timestamp() + make_interval(secs => $1::integer)";
constexpr std::string_view take_over_sql =
    "UPDATE tapline.hold h SET ends_at = ends_at + "
    "coalesce(clock_timestamp() + make_interval(secs => $2::integer) - {deadline}, '0'), "
    "spread_s = coalesce($3::integer, spread_s), thawed_at = NULL "
    "WHERE closed_at IS NULL AND ends_at > clock_timestamp() AND reason = $1 RETURNING hold_id";
constexpr std::string_view frozen_now_sql =
    "SELECT h.frozen_role, h.frozen_before FROM tapline.hold h "
    "JOIN pg_roles r ON r.rolname = h.frozen_role WHERE h.closed_at IS NULL";
constexpr std::string_view close_sql =
    "UPDATE tapline.hold SET closed_at = least(clock_timestamp(), ends_at), closed_by = $2 "
    "WHERE hold_id = $1";
constexpr std::string_view frozen_sql =
    "SELECT h.hold_id, h.frozen_role, h.frozen_before FROM tapline.hold h "
    "WHERE h.frozen_role IS NOT NULL AND h.thawed_at IS NULL "
    "AND (h.closed_at IS NOT NULL OR {deadline} <= clock_timestamp()) FOR UPDATE";
constexpr std::string_view thawed_sql =
    "UPDATE tapline.hold SET thawed_at = clock_timestamp() WHERE hold_id = $1";
// -> may be frozen, sessions here. A role that central serves with is our own, too.
constexpr std::string_view role_sql =
    "SELECT NOT r.rolsuper AND r.rolname <> session_user AND r.rolname <> current_user "
    "AND NOT EXISTS (SELECT FROM pg_stat_activity a WHERE a.usename = r.rolname "
    "AND a.application_name LIKE 'tapline%'), "
    "(SELECT count(*) FROM pg_stat_activity a WHERE a.usename = r.rolname "
    "AND a.datname = current_database()) FROM pg_roles r WHERE r.rolname = $1";
constexpr std::string_view may_end_sql =
    "SELECT pg_has_role($1::name, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE')";
constexpr std::string_view end_sessions_sql =
    "SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a WHERE a.usename = $1 "
    "AND a.datname = current_database() AND a.pid <> pg_backend_pid()";
// The exclusive side of what every settling transaction shares; session-wide, so that it outlives
// the transaction that asks.
constexpr std::string_view take_lock_sql = "SELECT pg_try_advisory_lock(8386107590299353089)";
constexpr std::string_view drop_lock_sql = "SELECT pg_advisory_unlock(8386107590299353089)";
// The busiest hour among the last pours of each journal, by the index that leads to them. A hello
// without free_bytes leaves NULL.
constexpr std::string_view keepers_sql = R"sql(
SELECT j.controller, j.journal_id, coalesce(j.depth, 0), j.free_bytes,
    coalesce(floor(extract(epoch FROM clock_timestamp() - j.reported_at)), 2147483647)::bigint,
    coalesce(j.reported_at > (SELECT max(h.opened_at) FROM tapline.hold h WHERE h.closed_at IS NULL),
             false),
    coalesce((SELECT max(b.pours) FROM (
        SELECT count(*) AS pours FROM (
            SELECT coalesce(r.corrected_at, r.recorded_at) AS at FROM tapline.receipt r
            WHERE r.journal_id = j.journal_id ORDER BY r.epoch DESC, r.seq DESC LIMIT 500) l
        WHERE l.at IS NOT NULL GROUP BY date_trunc('hour', l.at)) b), 0),
    coalesce((to_jsonb(j) ->> 'heartbeat_s')::bigint, 0)
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
WHERE @in_service(c) AND ($1::text[] IS NULL OR c.name = ANY ($1))
AND @in_use(j)
ORDER BY j.controller, j.journal_id
)sql";

std::string with_pause_terms(std::string_view sql) {
    return fmt::format(
        fmt::runtime(sql), fmt::arg("paused", paused_term), fmt::arg("deadline", deadline_term)
    );
}

std::string quoted_database(pg::Session& session) {
    return std::string(session.run("SELECT quote_ident(current_database())")[0].text(0));
}

std::string freeze_statement(
    pg::Session& session, const std::string& role, const std::optional<std::string>& value
) {
    const std::string who = pg::quote_name(session, role);
    const std::string where = quoted_database(session);
    if (!value) {
        return fmt::format(
            "ALTER ROLE {} IN DATABASE {} RESET default_transaction_read_only", who, where
        );
    }
    return fmt::format(
        "ALTER ROLE {} IN DATABASE {} SET default_transaction_read_only = {}",
        who,
        where,
        *value == "on" ? "on" : "off"
    );
}

struct HoldRow {
    Hold hold;
    bool expired = false;
};

HoldRow decode_hold(const pg::Row& row) {
    HoldRow result;
    Hold& hold = result.hold;
    pg::decode_into(
        row,
        hold.id,
        hold.reason,
        hold.opened_by,
        hold.opened_at,
        hold.ends_at,
        hold.left_seconds,
        hold.drained,
        hold.frozen_role,
        hold.paused,
        hold.deadline,
        result.expired
    );
    const DecodedReason decoded = decode_reason(hold.reason);
    hold.owner = decoded.owner;
    hold.reason = decoded.reason;
    return result;
}

/// Gives back what holds that are over have frozen: these roles.
std::vector<std::string> thaw(pg::Session& session) {
    std::vector<std::string> roles;
    for (const pg::Row row : session.run(with_pause_terms(frozen_sql))) {
        const std::int64_t id = row.integer(0);
        const std::string role(row.text(1));
        // A role that is gone has nothing to give back.
        if (!session.query(role_sql, role).empty()) {
            session.run(freeze_statement(session, role, row.optional_text(2)));
            roles.push_back(role);
        }
        session.query(thawed_sql, id);
    }
    return roles;
}

/// A session that began during the freeze would stay read-only for as long as a pool keeps it.
/// Call this after the COMMIT, so that the next session can write.
void end_frozen_sessions(pg::Session& session, const std::vector<std::string>& thawed) {
    for (const std::string& role : thawed) {
        if (session.query(may_end_sql, role)[0].boolean(0)) {
            session.query(end_sessions_sql, role);
        }
    }
}

struct Tidied {
    std::optional<Hold> open;
    std::optional<Hold> ended;        ///< its time was over
    std::vector<std::string> thawed;  ///< roles
};

/// Closes a hold whose time is over. In the caller's transaction.
Tidied tidy(pg::Session& session) {
    Tidied tidied;
    const pg::Result rows = session.run(with_pause_terms(find_sql));
    if (!rows.empty()) {
        const auto [hold, expired] = decode_hold(rows[0]);
        if (expired) {
            session.query(close_sql, hold.id, "its time was over");
            tidied.ended = hold;
        } else {
            tidied.open = hold;
        }
    }
    tidied.thawed = thaw(session);
    if (tidied.open && std::ranges::contains(tidied.thawed, tidied.open->frozen_role)) {
        tidied.open->frozen_role.clear();
    }
    return tidied;
}

Error no_hold(const Tidied& tidied) {
    return {
        ErrorKind::refused,
        "no_hold",
        tidied.ended
            ? fmt::format("no hold is open: the last one expired at {}", tidied.ended->ends_at)
            : "no hold is open",
        tidied.thawed.empty()
            ? "nothing to do"
            : fmt::format("these frozen roles can write again: {}", joined(tidied.thawed))};
}

/// Nothing settles any more. What began before the hold was committed is waited for.
bool drain(pg::Session& session) {
    const auto end = std::chrono::steady_clock::now() + drain_limit;
    while (!session.run(take_lock_sql)[0].boolean(0)) {
        if (std::chrono::steady_clock::now() > end) {
            return false;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    session.run(drained_sql);
    session.run(drop_lock_sql);
    return true;
}

/// After the hold is committed: ends the frozen role's sessions and drains.
Hold await_quiet(pg::Session& session, const std::string& frozen_role) {
    if (!frozen_role.empty()) {
        session.query(end_sessions_sql, frozen_role);
    }
    const bool drained = drain(session);
    const std::optional<Hold> made = current(session);
    if (!drained || !made) {
        throw Error(
            ErrorKind::refused,
            "not_drained",
            fmt::format("settling didn't finish within {} s", drain_limit.count()),
            "the hold stays open and no new pours are accepted; `tapline-central hold status` "
            "shows when settling has finished, and `hold close` ends the hold"
        );
    }
    return *made;
}

std::optional<std::int64_t> spread_s(const OpenOptions& options) {
    return options.spread ? std::optional<std::int64_t>(options.spread->count()) : std::nullopt;
}

/// only: an array of controllers; nullptr for all.
std::vector<Keeper> read_keepers(pg::Session& session, const char* only = nullptr) {
    std::vector<Keeper> keepers;
    for (const pg::Row row : session.query(compat::fleet_sql(keepers_sql), only)) {
        Keeper one;
        std::optional<std::int64_t> free_bytes;
        std::int64_t pours_per_hour = 0;
        pg::decode_into(
            row,
            one.controller,
            one.journal,
            one.depth,
            free_bytes,
            one.seen_seconds,
            one.told,
            pours_per_hour,
            one.heartbeat_s
        );
        if (free_bytes) {
            one.buffer_seconds = buffer_seconds(*free_bytes, pours_per_hour);
        }
        keepers.push_back(std::move(one));
    }
    return keepers;
}

/// Each controller once, with the least of its journals.
std::string names_of(const std::vector<Keeper>& full) {
    std::map<std::string, std::int64_t> least;
    for (const Keeper& one : full) {
        const std::int64_t seconds = one.buffer_seconds.value_or(0);
        const auto [place, fresh] = least.emplace(one.controller, seconds);
        place->second = std::min(place->second, seconds);
    }
    std::vector<std::string> names;
    for (const auto& [controller, seconds] : least) {
        names.push_back(fmt::format("{} ({} min)", controller, seconds / 60));
    }
    return joined(names);
}

/// Tried, and taken back.
void refuse_without_right(
    pg::Session& session, const std::string& role, const std::string& statement
) {
    std::string why;
    try {
        pg::Transaction trial(session);
        session.run(statement);
        trial.rollback();
    } catch (const Error& error) {
        if (error.sqlstate() != "42501") {
            throw;
        }
        why = error.what();
    }
    if (why.empty() && !session.query(may_end_sql, role)[0].boolean(0)) {
        why = "its sessions can't be ended";
    }
    if (!why.empty()) {
        const std::string own =
            pg::quote_name(session, std::string(session.run("SELECT current_user")[0].text(0)));
        throw Error(
            ErrorKind::refused,
            "role_not_frozen",
            fmt::format("{} may not freeze {}: {}", own, role, why),
            // From PostgreSQL 16 on CREATEROLE alone says nothing of a role that somebody else
            // made.
            fmt::format(
                "as a superuser: ALTER ROLE {0} CREATEROLE; GRANT {1} TO {0} WITH ADMIN OPTION",
                own,
                pg::quote_name(session, role)
            )
        );
    }
}

}  // namespace

NoSpace::NoSpace(std::vector<Keeper> full)
    : Error(
          ErrorKind::refused,
          "no_space",
          fmt::format(
              "these controllers would have no room for pours before the hold ends: {}",
              names_of(full)
          ),
          "hold for a shorter time, free up space on them, or take the risk with --despite-space"
      ),
      full_(std::move(full)) {}

Freeze plan_freeze(pg::Session& session, const std::string& role) {
    const pg::Result rows = session.query(role_sql, role);
    if (rows.empty() || !rows[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "role_not_frozen",
            rows.empty() ? fmt::format("there is no role {}", role)
                         : fmt::format(
                               "{} is a superuser or a role that tapline uses: freezing it would "
                               "lock tapline out",
                               role
                           ),
            "name the role that the other writers log in with"
        );
    }
    const std::string statement = freeze_statement(session, role, "on");
    refuse_without_right(session, role, statement);
    Freeze freeze;
    freeze.sessions = rows[0].integer(1);
    freeze.statements = {
        statement,
        fmt::format("end {} of {} in this database", counted(freeze.sessions, "session"), role)};
    return freeze;
}

std::vector<Keeper> short_of_space(pg::Session& session, std::chrono::seconds length) {
    std::vector<Keeper> full = read_keepers(session);
    std::erase_if(full, [&](const Keeper& one) {
        return one.is_away() || !one.buffer_seconds || *one.buffer_seconds >= length.count();
    });
    return full;
}

Hold open(pg::Session& session, const OpenOptions& options) {
    if (!options.freeze_role.empty()) {
        [[maybe_unused]] const Freeze possible = plan_freeze(session, options.freeze_role);
    }
    if (!options.despite_space) {
        if (auto full = short_of_space(session, options.length); !full.empty()) {
            throw NoSpace(std::move(full));
        }
    }
    {
        // Two that open at once see each other; settling only reads.
        pg::Transaction transaction(session, "LOCK TABLE tapline.hold IN SHARE ROW EXCLUSIVE MODE");
        const Tidied tidied = tidy(session);
        if (const auto& there = tidied.open) {
            throw Error(
                ErrorKind::refused,
                "hold_open",
                fmt::format(
                    "a hold is already open, by {} since {}: {}",
                    there->opened_by,
                    there->opened_at,
                    there->reason
                ),
                "`tapline-central hold close` ends it"
            );
        }
        session.query(
            insert_sql,
            encode_reason(options.owner, options.reason),
            options.who,
            std::int64_t{options.length.count()},
            spread_s(options),
            options.freeze_role
        );
        if (!options.freeze_role.empty()) {
            session.run(freeze_statement(session, options.freeze_role, "on"));
        }
        transaction.commit();
        end_frozen_sessions(session, tidied.thawed);
    }
    return await_quiet(session, options.freeze_role);
}

std::optional<Hold> take_over(pg::Session& session, const OpenOptions& options) {
    const std::int64_t length_s = options.length.count();
    const std::string reason = encode_reason(options.owner, options.reason);
    pg::Transaction transaction(session);
    const pg::Result taken =
        session.query(with_pause_terms(take_over_sql), reason, length_s, spread_s(options));
    if (taken.empty()) {
        return std::nullopt;
    }
    for (const pg::Row frozen : session.run(frozen_now_sql)) {
        session.run(freeze_statement(session, std::string(frozen.text(0)), "on"));
    }
    // A restore copies the price history, and never closes this hold.
    void_temporary_prices(session, taken[0].integer(0));
    transaction.commit();
    return await_quiet(session, options.freeze_role);
}

bool pause(pg::Session& session, const Owner& owner, bool keep_frozen) {
    const std::string sql = with_pause_terms(pause_sql);
    return session.query(sql, encode_reason(owner), keep_frozen).affected() > 0;
}

std::optional<Summary> peek(pg::Session& session) {
    const pg::Result rows = session.run(with_pause_terms(peek_sql));
    if (rows.empty()) {
        return std::nullopt;
    }
    const DecodedReason decoded = decode_reason(std::string(rows[0].text(0)));
    return Summary{decoded.owner, decoded.reason, rows[0].boolean(1), rows[0].boolean(2)};
}

std::string enforce_deadline(pg::Session& session) {
    if (const auto open = peek(session); !open || !open->overdue) {
        return {};
    }
    const pg::Result rights = session.run(may_thaw_sql);
    if (rights[0].boolean(0)) {
        static_cast<void>(current(session));
    } else if (rights[0].boolean(2)) {
        // The second call ends the sessions that the first has left read-only.
        if (session.run(thaw_overdue_sql)[0].integer(0) > 0) {
            session.run(thaw_overdue_sql);
        }
    } else if (const auto roles = rights[0].optional_text(1)) {
        return fmt::format(
            "The hold's deadline has passed, but {} is still read-only. To release a role that the "
            "hold froze, run `tapline-central hold status` as the database's owner.",
            *roles
        );
    }
    return {};
}

std::string thaw_statement(pg::Session& session) {
    const pg::Result frozen = session.run(frozen_now_sql);
    if (frozen.empty()) {
        return "";
    }
    return freeze_statement(session, std::string(frozen[0].text(0)), frozen[0].optional_text(1));
}

std::optional<Hold> current(pg::Session& session) {
    pg::Transaction transaction(session);
    const Tidied tidied = tidy(session);
    transaction.commit();
    end_frozen_sessions(session, tidied.thawed);
    std::optional<Hold> open = tidied.open;
    if (open && !open->drained && session.run(take_lock_sql)[0].boolean(0)) {
        session.run(drained_sql);
        session.run(drop_lock_sql);
        open->drained = true;
    }
    return open;
}

std::optional<DecodedReason> current_reason(pg::Session& session) {
    const auto stored = session.run("SELECT tapline.hold_reason()")[0].optional_text(0);
    return stored ? std::optional(decode_reason(*stored)) : std::nullopt;
}

bool prolong(pg::Session& session, std::chrono::seconds least, std::chrono::seconds more) {
    const std::string sql = with_pause_terms(prolong_sql);
    return session.query(sql, std::int64_t{least.count()}, std::int64_t{more.count()}).affected() >
           0;
}

std::vector<Keeper> keepers(pg::Session& session) {
    return read_keepers(session);
}

std::vector<Keeper> keepers_of(pg::Session& session, const std::vector<std::string>& controllers) {
    pg::ArrayBuilder names;
    for (const std::string& name : controllers) {
        names.text(name);
    }
    return read_keepers(session, names.literal().c_str());
}

Hold close(pg::Session& session, const std::string& who) {
    pg::Transaction transaction(session);
    const Tidied tidied = tidy(session);
    if (!tidied.open) {
        transaction.commit();  // with what tidy has given back
        end_frozen_sessions(session, tidied.thawed);
        throw no_hold(tidied);
    }
    if (tidied.open->owner.change_id) {
        void_temporary_prices(session, tidied.open->id);
    }
    session.query(close_sql, tidied.open->id, who);
    const auto thawed = thaw(session);
    transaction.commit();
    end_frozen_sessions(session, tidied.thawed);
    end_frozen_sessions(session, thawed);
    return *tidied.open;
}

}  // namespace tapline::hold
