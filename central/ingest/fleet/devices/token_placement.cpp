#include "central/ingest/fleet/devices/token_placement.hpp"

#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"

namespace tapline::fleet {

namespace {

// The detail of these events is the token's id, a space, and the value.
constexpr const char* token_taps_action = "token_taps";
constexpr const char* token_bar_action = "token_bar";
constexpr std::string_view deferred_value_sql = R"sql(
SELECT substr(detail, length($3::text) + 2) FROM tapline.controller_event
WHERE controller = $1 AND action = $2 AND starts_with(detail, $3::text || ' ')
)sql";

}  // namespace

bool is_working(pg::Session& session, const std::string& name) {
    return !session
                .query(
                    "SELECT FROM tapline.controller WHERE name = $1 AND status IN ('enrolled', "
                    "'loopback')",
                    name
                )
                .empty();
}

void defer_placement(
    pg::Session& session,
    const std::string& name,
    const std::string& code_id,
    const TokenPlacement& placement
) {
    if (!placement.taps.empty()) {
        session.query(
            insert_event.sql, name, token_taps_action, "central", code_id + " " + placement.taps
        );
    }
    if (!placement.bar.empty()) {
        session.query(
            insert_event.sql, name, token_bar_action, "central", code_id + " " + placement.bar
        );
    }
}

void apply_placement(pg::Session& session, const std::string& name, const std::string& code_id) {
    if (!is_working(session, name)) {
        return;
    }
    for (const pg::Row taps : session.query(deferred_value_sql, name, token_taps_action, code_id)) {
        session.query(clear_taps_sql, name, taps.text(0));
        session.query(add_taps_sql, name, taps.text(0));
    }
    for (const pg::Row bar : session.query(deferred_value_sql, name, token_bar_action, code_id)) {
        place_device(session, name, std::string(bar.text(0)), "central");
    }
}

}  // namespace tapline::fleet
