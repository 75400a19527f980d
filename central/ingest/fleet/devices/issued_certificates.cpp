#include "central/ingest/fleet/devices/issued_certificates.hpp"

#include "central/db/level/schema_level.hpp"

namespace tapline::fleet {

std::vector<pki::Certificate> issued_certificates(pg::Session& session) {
    std::vector<pki::Certificate> certificates;
    if (!level::has(session, level::Feature::certificates)) {
        return certificates;
    }
    const pg::Result newest = session.run(
        "SELECT DISTINCT ON (controller) pem FROM tapline.certificate"
        " WHERE pem IS NOT NULL AND state <> 'revoked' ORDER BY controller, created_at DESC"
    );
    for (const pg::Row row : newest) {
        certificates.push_back(pki::Certificate::from_pem(std::string(row.text(0))));
    }
    return certificates;
}

}  // namespace tapline::fleet
