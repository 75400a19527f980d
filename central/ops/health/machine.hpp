// Measures what only this machine knows: its name, disks, clock and certificates. Blocking.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/ingest/trust/files.hpp"
#include "central/ops/health/server_state.hpp"

namespace tapline::health {

[[nodiscard]] std::string host_name();

/// "HOST:PORT". The address is added where two centrals of one host could differ only by it.
[[nodiscard]] std::string central_name(const std::string& address, std::uint16_t port);
[[nodiscard]] bool is_on_this_host(const std::string& central_name);

/// Measures each file system once, and also that of Debian's PostgreSQL if it is installed here.
/// A directory that doesn't exist yet counts for the file system that would hold it.
[[nodiscard]] std::vector<Disk> measure_disks(std::vector<std::string> directories);

/// This machine's clock minus PostgreSQL's. A slow answer only makes the result smaller.
[[nodiscard]] std::int64_t measure_clock_offset_ms(pg::Session& session);

[[nodiscard]] ServerCertificates describe_certificates(const trust::Material& material);

/// Returns 0 if the page shares the devices' certificate, whose end is a problem of its own.
[[nodiscard]] std::int64_t page_certificate_end_s(
    const std::string& chain, const std::optional<trust::Material>& fleet
);

}  // namespace tapline::health
