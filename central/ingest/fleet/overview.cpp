#include "central/ingest/fleet/overview.hpp"

#include <algorithm>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "common/natural_order.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view lines_sql = R"sql(
SELECT c.name, c.status, coalesce(c.agent_version, ''),
    CASE WHEN j.reported_at IS NOT NULL
         THEN to_char(j.reported_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') END,
    coalesce(j.journal_id::text, ''), coalesce(j.revision, ''),
    coalesce(j.oldest_unacked_revision, ''), coalesce(j.depth, 0), coalesce(j.free_bytes, -1),
    @waiting(j)
FROM tapline.controller c LEFT JOIN tapline.journal j ON j.controller = c.name
ORDER BY c.name, j.journal_id
)sql";
constexpr std::string_view wrong_clocks_sql = R"sql(
SELECT c.name, c.clock_offset_ms FROM tapline.controller c
WHERE abs(c.clock_offset_ms::numeric) > $1 AND @in_service(c) ORDER BY c.name
)sql";
constexpr std::string_view known_sql =
    "SELECT r.revision FROM tapline.journal_revision r ORDER BY r.place";
constexpr std::string_view minimum_sql =
    "SELECT r.revision, m.contract FROM tapline.journal_minimum m "
    "JOIN tapline.journal_revision r ON r.revision = m.revision "
    "ORDER BY r.place DESC, m.fixed_at LIMIT 1";

}  // namespace

std::vector<FleetLine> overview(pg::Session& session) {
    auto lines = pg::decode_all<FleetLine>(session.run(compat::fleet_sql(lines_sql)));
    std::ranges::stable_sort(lines, natural_less, &FleetLine::controller);
    return lines;
}

std::vector<WrongClock> find_wrong_clocks(pg::Session& session) {
    return pg::decode_all<WrongClock>(
        session.query(compat::fleet_sql(wrong_clocks_sql), wrong_clock_ms)
    );
}

JournalTerms journal_terms(pg::Session& session) {
    JournalTerms terms;
    terms.known = pg::first_column(session.run(known_sql));
    const pg::Result minimum = session.run(minimum_sql);
    if (!minimum.empty()) {
        pg::decode_into(minimum[0], terms.minimum, terms.contract);
    }
    return terms;
}

}  // namespace tapline::fleet
