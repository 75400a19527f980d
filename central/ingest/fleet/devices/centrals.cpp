#include "central/ingest/fleet/devices/centrals.hpp"

#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view trust_differs_sql = R"sql(
SELECT count(DISTINCT root_ids) > 1 OR count(DISTINCT issuer_id) > 1 FROM tapline.central
WHERE NOT stopped AND seen_at >= now() - make_interval(secs => $1::bigint)
)sql";

}  // namespace

bool centrals_differ_in_trust(pg::Session& session) {
    return session.boolean(trust_differs_sql, central_silent_after_s);
}

void forget_central(pg::Session& session, const std::string& name) {
    if (session.query("DELETE FROM tapline.central WHERE name = $1", name).affected() == 0) {
        throw Error(
            ErrorKind::usage,
            "unknown_central",
            "no central has reported as '" + printable(name) + "'",
            "write the name as `tapline-central doctor` shows it"
        );
    }
}

}  // namespace tapline::fleet
