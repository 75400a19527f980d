#include "central/ingest/fleet/shared_taps.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "common/error.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view assigned_taps_sql =
    "SELECT tap_id, controller FROM tapline.controller_tap";

// A device without a list may report for every tap, so its last pours tell which it uses. {0} is
// the section `pours` of the rules.
constexpr std::string_view reported_taps_sql = R"sql(
UNION
SELECT p.tap::bigint, j.controller FROM tapline.journal j
CROSS JOIN LATERAL (SELECT pour_id FROM tapline.receipt WHERE journal_id = j.journal_id ORDER BY epoch DESC, seq DESC LIMIT 20) r
JOIN ({0}
) AS p(pour_id, tap) ON p.pour_id{1} = r.pour_id
WHERE j.retired_at IS NULL AND NOT EXISTS (SELECT FROM tapline.controller_tap t WHERE t.controller = j.controller)
)sql";

constexpr std::string_view has_text_keys_sql =
    "SELECT pg_typeof((NULL::tapline.receipt).pour_id) = 'text'::regtype";

constexpr std::string_view shared_taps_sql = R"sql(
SELECT t.tap_id, t.controller FROM ({} {}) t JOIN tapline.controller c ON c.name = t.controller
WHERE t.controller <> $1 AND t.tap_id = ANY ($2::bigint[]) AND @in_service(c)
ORDER BY 1, 2
)sql";

std::string select_reported_taps(pg::Session& session) {
    const bar::Rules& rules = *bar::use_rules(session).rules;
    if (rules.pours.empty()) {
        return {};
    }
    const bool has_text_keys = session.boolean(has_text_keys_sql);
    return fmt::format(reported_taps_sql, rules.pours.sql, has_text_keys ? "::text" : "");
}

}  // namespace

std::vector<SharedTap> find_shared_taps(
    pg::Session& session, const std::string& name, const std::vector<std::int64_t>& taps
) {
    if (taps.empty()) {
        return {};
    }
    const auto find = [&](const std::string& reported) {
        const std::string sql =
            compat::fleet_sql(fmt::format(shared_taps_sql, assigned_taps_sql, reported));
        return pg::decode_all<SharedTap>(session.query(sql, name, taps));
    };
    try {
        std::optional<pg::Transaction> transaction;
        std::optional<pg::Savepoint> savepoint;
        if (session.in_transaction()) {
            savepoint.emplace(session);
        } else {
            transaction.emplace(session);
        }
        return find(select_reported_taps(session));
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        // Devices can be set up before any rules fit, and by a role that may not read the pours.
        return find("");
    }
}

std::vector<WaitingDevice> waiting_devices(pg::Session& session, std::size_t most) {
    const auto from_image = pending_image_devices(session);
    std::vector<WaitingDevice> waiting;
    for (const ListedController& device : list_controllers(session)) {
        if (most > 0 && device.pending_certificates > 0 && compat::is_in_service(device.status)) {
            waiting.push_back(
                {device.name,
                 device.taps,
                 find_shared_taps(session, device.name, device.taps),
                 std::ranges::contains(from_image, device.name)}
            );
            most -= waiting.back().is_routine() ? 1U : 0U;
        }
    }
    return waiting;
}

}  // namespace tapline::fleet
