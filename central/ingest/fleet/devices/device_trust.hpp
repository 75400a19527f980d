// Tracks which roots and which address of central each device has stored, and tells a device what
// it lacks (docs/reference/trust.md). Roots are named by pki::root_id().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/devices/caller.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

/// What this central has loaded.
struct ServedTrust {
    std::string roots;  ///< PEM
    std::vector<std::string> root_ids;
    std::string issuer_id;  ///< empty without the CA's key
};

// The next three run outside a transaction. They only log a statement that PostgreSQL refuses,
// because pours must not depend on this record.

/// Stores what lagging_devices() compares with.
void record_served(pg::Session& session, const ServedTrust& served);

/// Stores the roots that were sent with a certificate.
void record_issued(pg::Session& session, const wire::Enrolled& enrolled);

/// Whether the device lacks roots, or a certificate from the CA that signs now.
[[nodiscard]] bool lags_in_trust(const wire::TrustReport& report, const ServedTrust& served);

struct TrustExchange {
    std::optional<wire::TrustUpdate> update;
    bool failed = false;  ///< PostgreSQL refused a statement, so the report isn't stored
};

/// Stores a hello's report and returns what the device lacks, if anything. Without a report,
/// nothing is known of the device any more.
[[nodiscard]] TrustExchange exchange_trust(
    pg::Session& session,
    const ServedTrust& served,
    const Caller& caller,
    const std::optional<wire::TrustReport>& report
);

/// Empty members are unknown.
struct DeviceTrust {
    std::string controller;
    std::vector<std::string> root_ids;
    std::string issuer_id;
    std::string address;
};

/// All devices that have a certificate and are neither revoked nor retired, by name.
[[nodiscard]] std::vector<DeviceTrust> read_device_trust(pg::Session& session);

struct TrustLag {
    std::string controller;
    bool lacks_root = false;
    bool old_issuer = false;  ///< its certificate is from a CA that no longer signs
    bool lacks_address = false;
};

/// The devices that still depend on an old root or address.
[[nodiscard]] std::vector<TrustLag> lagging_devices(pg::Session& session);

/// Empty if there is none.
[[nodiscard]] std::string announced_address(pg::Session& session);
/// What to run on a new Pi. An announced address replaces `url`.
[[nodiscard]] std::string agent_setup_command(pg::Session& session, const std::string& url);
/// An empty URL withdraws the announcement.
void announce_address(pg::Session& session, const std::string& url);

}  // namespace tapline::fleet
