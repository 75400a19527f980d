#include "central/ingest/fleet/devices/controllers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/devices/caller.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "central/ingest/fleet/devices/token_placement.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/natural_order.hpp"
#include "common/net/pki.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view add_controller_sql =
    "INSERT INTO tapline.controller (name, status, status_reason, status_by, status_at) "
    "VALUES ($1, 'pending', 'invited', $2, now()) ON CONFLICT (name) DO NOTHING";
constexpr std::string_view cancel_codes_sql =
    "UPDATE tapline.enrollment SET cancelled_at = now() "
    "WHERE controller = $1 AND used_at IS NULL AND cancelled_at IS NULL";
constexpr std::string_view add_code_sql =
    "INSERT INTO tapline.enrollment (code_id, code_hash, controller, created_by, expires_at, "
    "max_attempts) VALUES ($1, $2::bytea, $3, $4, now() + make_interval(secs => $5::bigint), $6) "
    "RETURNING to_char(expires_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')";
constexpr std::string_view revoke_certificates_sql =
    "UPDATE tapline.certificate SET state = 'revoked', revoked_at = now(), revoked_reason = $2 "
    "WHERE controller = $1 AND state <> 'revoked'";
constexpr std::string_view approve_certificates_sql =
    "UPDATE tapline.certificate SET state = 'valid' WHERE controller = $1 AND state = 'pending'";
constexpr std::string_view list_controllers_sql = R"sql(
SELECT c.name, c.status, coalesce(c.status_reason, ''), coalesce(c.status_by, ''),
    coalesce(c.agent_version, ''),
    CASE WHEN c.status <> 'pending' OR c.last_seen > c.first_seen
         THEN to_char(c.last_seen AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') END,
    (SELECT to_char(max(k.not_after) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
     FROM tapline.certificate k WHERE k.controller = c.name AND k.state = 'valid'),
    (SELECT count(*) FROM tapline.certificate k
     WHERE k.controller = c.name AND k.state = 'pending'),
    (SELECT to_char(max(e.expires_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
     FROM tapline.enrollment e WHERE e.controller = c.name AND e.used_at IS NULL
     AND e.cancelled_at IS NULL AND e.expires_at > now() AND e.attempts < e.max_attempts)
FROM tapline.controller c ORDER BY c.name
)sql";
constexpr std::string_view list_taps_sql =
    "SELECT controller, tap_id FROM tapline.controller_tap ORDER BY controller, tap_id";

void check_name(const std::string& name) {
    if (!is_controller_name(name)) {
        throw Error(
            ErrorKind::usage,
            "bad_controller_name",
            fmt::format("'{}' can't be a controller's name", printable(name, 80)),
            "use 1 to 64 characters from A-Z a-z 0-9 . _ -"
        );
    }
}

std::string array_of(const std::vector<std::int64_t>& taps) {
    if (taps.size() > max_taps) {
        throw Error(
            ErrorKind::usage,
            "too_many_taps",
            fmt::format("{} taps are too many for one controller", taps.size()),
            fmt::format(
                "give at most {}; without --tap the controller may report for every tap", max_taps
            )
        );
    }
    return fmt::format("{{{}}}", joined(taps, ","));
}

void write_taps(
    pg::Session& session, const std::string& name, const std::vector<std::int64_t>& taps
) {
    const std::string list = array_of(taps);
    session.query(clear_taps_sql, name, list);
    session.query(add_taps_sql, name, list);
}

void approve_one(pg::Session& session, const std::string& name, const std::string& who) {
    const std::string status = lock_controller(session, name);
    const auto changed = session.query(approve_certificates_sql, name);
    const bool open = status == "pending" || status == "enrolled";
    if (changed.affected() == 0 || !open) {
        throw Error(
            ErrorKind::refused,
            "nothing_pending",
            fmt::format("{} is {} and has no certificate awaiting approval", name, status),
            "enrol a new or revoked device with `tapline-central devices enroll NAME`"
        );
    }
    session.query(set_status_sql, name, "enrolled", "approved", who);
    log_controller_event(
        session, name, "approved", who, counted(changed.affected(), "certificate")
    );
}

}  // namespace

void check_invitation(const Invitee& device) {
    check_name(device.name);
    static_cast<void>(array_of(device.taps));
    if (!device.bar.empty()) {
        check_bar_name(device.bar);
    }
}

Invitation invite(
    pg::Session& session,
    const std::string& name,
    const std::vector<std::int64_t>& taps,
    std::chrono::seconds lifetime,
    const std::string& who
) {
    return invite(session, {name, taps, ""}, lifetime, who);
}

Invitation invite(
    pg::Session& session,
    const Invitee& device,
    std::chrono::seconds lifetime,
    const std::string& who
) {
    check_invitation(device);
    const auto& [name, taps, bar_name] = device;
    pg::Transaction transaction(session);
    session.query(add_controller_sql, name, who);
    if (lock_controller(session, name) == "retired") {
        throw Error(
            ErrorKind::refused,
            "retired",
            fmt::format("the controller {} was retired permanently", name),
            "give the new device a name of its own"
        );
    }
    session.query(cancel_codes_sql, name);
    Invitation made;
    made.code = pki::random_code(code_chars);
    made.replaces_device = is_working(session, name);
    if (made.replaces_device) {
        defer_placement(
            session, name, code_id(made.code), {taps.empty() ? "" : array_of(taps), bar_name}
        );
    } else {
        if (!taps.empty()) {
            write_taps(session, name, taps);
        }
        place_device(session, name, bar_name, who);
    }
    const std::set<std::int64_t> named(taps.begin(), taps.end());
    made.taps = taps.empty() ? pg::decode_all<std::int64_t>(session.query(select_taps.sql, name))
                             : std::vector(named.begin(), named.end());
    const std::int64_t seconds = lifetime.count();
    const auto row = session.query(
        add_code_sql,
        code_id(made.code),
        settle::bytea_of(code_hash(made.code)),
        name,
        who,
        seconds,
        max_code_attempts
    );
    made.expires_at = row[0].text(0);
    log_controller_event(
        session, name, "invited", who, "taps " + array_of(made.taps) + " until " + made.expires_at
    );
    transaction.commit();
    return made;
}

std::vector<ListedController> list_controllers(pg::Session& session) {
    std::vector<ListedController> listed;
    for (const pg::Row row : session.run(list_controllers_sql)) {
        ListedController& controller = listed.emplace_back();
        pg::decode_into(
            row,
            controller.name,
            controller.status,
            controller.reason,
            controller.by,
            controller.agent_version,
            controller.last_seen,
            controller.certificate_until,
            controller.pending_certificates,
            controller.code_until
        );
    }
    const pg::Result taps = session.run(list_taps_sql);
    for (const pg::Row row : taps) {
        const auto owner = std::find_if(listed.begin(), listed.end(), [&](const auto& one) {
            return one.name == row.text(0);
        });
        if (owner != listed.end()) {
            owner->taps.push_back(row.integer(1));
        }
    }
    std::ranges::sort(listed, natural_less, &ListedController::name);
    return listed;
}

bool revoke(
    pg::Session& session, const std::string& name, const std::string& reason, const std::string& who
) {
    pg::Transaction transaction(session);
    const std::string status = lock_controller(session, name);
    const bool fresh = status != "revoked";
    const std::string why = printable(reason, 1'000);
    // Written off is for good; its certificates are shut out all the same.
    if (fresh && status != "retired") {
        session.query(set_status_sql, name, "revoked", why, who);
    }
    // Also the second time: a code for its way back may have been made meanwhile.
    const auto shut = session.query(revoke_certificates_sql, name, why).affected() +
                      session.query(cancel_all_codes_sql, name).affected();
    if (fresh || shut > 0) {
        log_controller_event(session, name, "revoked", who, reason);
    }
    transaction.commit();
    return fresh;
}

void approve(
    pg::Session& session,
    const std::set<std::string>& names,
    const std::string& who,
    const std::string& bar_name
) {
    pg::Transaction transaction(session);
    for (const std::string& name : names) {
        approve_one(session, name, who);
        place_device(session, name, bar_name, who);
    }
    transaction.commit();
}

void set_taps(
    pg::Session& session,
    const std::string& name,
    const std::vector<std::int64_t>& taps,
    const std::string& who
) {
    pg::Transaction transaction(session);
    lock_controller(session, name);
    write_taps(session, name, taps);
    log_controller_event(session, name, "taps", who, array_of(taps));
    transaction.commit();
}

}  // namespace tapline::fleet
