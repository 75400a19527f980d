#include "central/ingest/fleet/devices/device_trust.hpp"

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/devices/centrals.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "central/ingest/trust/address.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/net/pki.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view trust_timeouts_sql =
    "SET LOCAL lock_timeout = '1s'; SET LOCAL statement_timeout = '10s'";

constexpr pg::Statement find_announced{
    "trust_announced", "SELECT value FROM tapline.setting WHERE key = 'announced_address'"};

// With EXCEPT, an unchanged row isn't even locked, so an ordinary hello writes nothing here.
constexpr pg::Statement store_served_trust{"trust_served", R"sql(
INSERT INTO tapline.served_trust (root_ids, issuer_id)
SELECT string_to_array($1::text, ','), nullif($2::text, '')
EXCEPT SELECT root_ids, issuer_id FROM tapline.served_trust
ON CONFLICT (singleton) DO UPDATE SET root_ids = excluded.root_ids, issuer_id = excluded.issuer_id
)sql"};

constexpr pg::Statement store_device_trust{"trust_device", R"sql(
INSERT INTO tapline.device_trust (controller, root_ids, issuer_id, address, old_agent)
SELECT *, false FROM (
    SELECT name, string_to_array(nullif($2::text, ''), ','), nullif($3::text, ''), nullif($4::text, '')
    FROM tapline.controller WHERE name = $1::text
    EXCEPT SELECT controller, root_ids, issuer_id, address FROM tapline.device_trust WHERE controller = $1::text) changed
ON CONFLICT (controller) DO UPDATE SET root_ids = excluded.root_ids, issuer_id = excluded.issuer_id, address = excluded.address
)sql"};

// The answer to a renewal may be lost, so only an enrolment counts before the next hello.
constexpr pg::Statement store_issued_trust{"trust_issued", R"sql(
WITH issued AS (
    UPDATE tapline.certificate SET root_ids = string_to_array($2::text, ','), issuer_id = $3::text
    WHERE fingerprint = $1::bytea AND root_ids IS NULL RETURNING controller, root_ids, issuer_id, origin)
INSERT INTO tapline.device_trust (controller, root_ids, issuer_id, old_agent)
SELECT controller, root_ids, issuer_id, false FROM issued WHERE origin = 'enrolled'
ON CONFLICT (controller) DO UPDATE SET root_ids = excluded.root_ids, issuer_id = excluded.issuer_id, address = NULL
)sql"};

constexpr std::string_view device_trust_sql = R"sql(
SELECT c.name, array_to_string(t.root_ids, ','), t.issuer_id, t.address
FROM tapline.controller c LEFT JOIN tapline.device_trust t ON t.controller = c.name
WHERE @in_service(c)
    AND EXISTS (SELECT FROM tapline.certificate k WHERE k.controller = c.name AND k.state <> 'revoked')
ORDER BY c.name
)sql";

// A device of which nothing is known has the first root, and a certificate from it.
constexpr std::string_view trust_lag_sql = R"sql(
SELECT d.name, lacks_root, old_issuer, lacks_address
FROM ({}) d (name, roots, issuer_id, address) LEFT JOIN tapline.served_trust s ON true,
LATERAL (SELECT
    (s.root_ids[cardinality(s.root_ids)] <> ALL (string_to_array(coalesce(d.roots, s.root_ids[1]), ','))) IS TRUE,
    (s.issuer_id <> coalesce(d.issuer_id, s.root_ids[1])) IS TRUE,
    $1::text <> '' AND d.address IS DISTINCT FROM $1) l (lacks_root, old_issuer, lacks_address)
WHERE (lacks_root OR old_issuer OR lacks_address)
-- This only saves time: with one CA that all devices use and no new address, nobody lags.
AND ($1::text <> '' OR EXISTS (SELECT FROM tapline.served_trust n WHERE n.root_ids <> ARRAY[n.issuer_id]
    OR EXISTS (SELECT FROM tapline.device_trust t WHERE n.issuer_id <> ALL (t.root_ids) OR t.issuer_id <> n.issuer_id)))
ORDER BY d.name
)sql";

/// Calls `work` in a short transaction, and returns whether that was committed.
template <typename Work>
bool in_trust_transaction(pg::Session& session, Work work) {
    try {
        pg::Transaction transaction(session, trust_timeouts_sql);
        work();
        transaction.commit();
        return true;
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        spdlog::warn("the roots in use could not be recorded: {}", printable(error.what()));
        return false;
    }
}

std::vector<std::string> split_root_ids(std::string_view text) {
    return text.empty() ? std::vector<std::string>() : split_at(text, ',');
}

}  // namespace

void record_served(pg::Session& session, const ServedTrust& served) {
    in_trust_transaction(session, [&] {
        session.exec(store_served_trust, joined(served.root_ids, ","), served.issuer_id);
    });
}

void record_issued(pg::Session& session, const wire::Enrolled& enrolled) {
    const auto certificate = pki::Certificate::from_pem(enrolled.certificate);
    in_trust_transaction(session, [&] {
        session.exec(
            store_issued_trust,
            settle::bytea_of(certificate.fingerprint()),
            joined(pki::root_ids(enrolled.roots), ","),
            pki::issuer_id(certificate, enrolled.roots)
        );
    });
}

bool lags_in_trust(const wire::TrustReport& report, const ServedTrust& served) {
    return report.roots != served.root_ids ||
           (!served.issuer_id.empty() && report.issuer != served.issuer_id);
}

TrustExchange exchange_trust(
    pg::Session& session,
    const ServedTrust& served,
    const Caller& caller,
    const std::optional<wire::TrustReport>& report
) {
    const wire::TrustReport stored = report.value_or(wire::TrustReport{});
    const std::string address = trust::parse_address(stored.address).value_or(trust::Address{}).url;
    wire::TrustUpdate update;
    update.roots = stored.roots == served.root_ids ? "" : served.roots;
    update.issuer = stored.issuer == served.issuer_id ? "" : served.issuer_id;
    std::string announced;
    const bool committed = in_trust_transaction(session, [&] {
        announced = announced_address(session);
        // A restore may have happened since central loaded its files.
        session.exec(store_served_trust, joined(served.root_ids, ","), served.issuer_id);
        session.exec(
            store_device_trust,
            caller.name,
            printable(joined(stored.roots, ",")),
            printable(stored.issuer),
            address
        );
        // Otherwise a device would renew each time that it reaches the other central.
        if (report && lags_in_trust(*report, served) && centrals_differ_in_trust(session)) {
            update = {};
        }
    });
    update.address = address == announced ? "" : announced;
    if (!report || (update.roots.empty() && update.issuer.empty() && update.address.empty())) {
        return {std::nullopt, !committed};
    }
    return {update, !committed};
}

std::vector<DeviceTrust> read_device_trust(pg::Session& session) {
    std::vector<DeviceTrust> devices;
    for (const auto row : session.run(compat::fleet_sql(device_trust_sql))) {
        devices.push_back(
            {std::string(row.text(0)),
             split_root_ids(row.text(1)),
             std::string(row.text(2)),
             std::string(row.text(3))}
        );
    }
    return devices;
}

std::vector<TrustLag> lagging_devices(pg::Session& session) {
    const std::string sql = fmt::format(trust_lag_sql, compat::fleet_sql(device_trust_sql));
    return pg::decode_all<TrustLag>(session.query(sql, announced_address(session)));
}

std::string announced_address(pg::Session& session) {
    const pg::Result found = session.exec(find_announced);
    // A value that was edited by hand must not make the replies to hellos unreadable.
    const auto address = found.empty() ? std::nullopt : trust::parse_address(found[0].text(0));
    return address ? address->url : "";
}

void announce_address(pg::Session& session, const std::string& url) {
    if (url.empty()) {
        session.run("DELETE FROM tapline.setting WHERE key = 'announced_address'");
        return;
    }
    session.query(
        "INSERT INTO tapline.setting (key, value) VALUES ('announced_address', $1) "
        "ON CONFLICT (key) DO UPDATE SET value = excluded.value",
        url
    );
}

std::string agent_setup_command(pg::Session& session, const std::string& url) {
    const std::string announced = announced_address(session);
    return "sudo tapline-agent setup " + in_shell_quotes(announced.empty() ? url : announced);
}

}  // namespace tapline::fleet
