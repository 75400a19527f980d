// Statements on a controller's rows that commands and the gateway share.
#pragma once

#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::fleet {

inline constexpr std::string_view lock_controller_sql =
    "SELECT status FROM tapline.controller WHERE name = $1 FOR UPDATE";
inline constexpr std::string_view set_status_sql =
    "UPDATE tapline.controller SET status = $2, status_reason = $3, status_by = $4, "
    "status_at = now() WHERE name = $1";
inline constexpr std::string_view cancel_all_codes_sql =
    "UPDATE tapline.enrollment SET cancelled_at = now() "
    "WHERE controller = $1 AND cancelled_at IS NULL";
inline constexpr std::string_view clear_taps_sql =
    "DELETE FROM tapline.controller_tap WHERE controller = $1 AND NOT tap_id = ANY ($2::int[])";
inline constexpr std::string_view add_taps_sql =
    "INSERT INTO tapline.controller_tap (controller, tap_id) SELECT $1, unnest($2::int[]) "
    "ON CONFLICT DO NOTHING";
inline constexpr pg::Statement insert_event{
    "controller_event",
    "INSERT INTO tapline.controller_event (controller, action, who, detail) "
    "VALUES ($1, $2, $3, $4)"};
inline constexpr pg::Statement select_taps{
    "controller_taps",
    "SELECT tap_id FROM tapline.controller_tap WHERE controller = $1 ORDER BY tap_id"};

/// The controller's status. `sql` selects it by name and locks the row.
/// Error{usage, "unknown_controller"}.
inline std::string lock_controller(
    pg::Session& session, const std::string& name, std::string_view sql = lock_controller_sql
) {
    const auto rows = session.query(sql, name);
    if (rows.empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_controller",
            "there is no controller " + printable(name, 80),
            "`tapline-central devices list` lists the controllers"
        );
    }
    return std::string(rows[0].text(0));
}

inline void log_controller_event(
    pg::Session& session,
    const std::string& name,
    const char* action,
    const std::string& who,
    const std::string& detail
) {
    session.query(insert_event.sql, name, action, who, printable(detail, 1'000));
}

}  // namespace tapline::fleet
