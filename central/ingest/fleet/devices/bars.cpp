#include "central/ingest/fleet/devices/bars.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/natural_order.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

constexpr std::size_t max_bar_name_bytes = 100;

// $1 is a name, or NULL for all but removed bars. After each bar's own row, every row holds one of
// its opening periods, devices or taps. One statement sees them all at the same moment.
constexpr std::string_view select_bars_sql = R"sql(
WITH device AS (SELECT bar, name FROM tapline.controller c WHERE @in_service(c))
SELECT b.name, b.time_zone, b.opening_hours IS NOT NULL, i.is_open, lower(i.period), upper(i.period), i.device, i.tap,
    b.starts
FROM (SELECT b.*, {} AS starts FROM tapline.bar b
    WHERE b.name = btrim($1) OR $1::text IS NULL AND NOT b.removed OFFSET 0) b JOIN (
    SELECT name, tapline.bar_is_open(name, now()), NULL::int4range, NULL::text, NULL::integer FROM tapline.bar
    UNION ALL SELECT name, NULL, unnest(opening_hours), NULL, NULL FROM tapline.bar
    UNION ALL SELECT bar, NULL, NULL, name, NULL FROM device
    UNION SELECT d.bar, NULL, NULL, NULL, t.tap_id FROM device d JOIN tapline.controller_tap t ON t.controller = d.name
) AS i (bar, is_open, period, device, tap) ON i.bar = b.name
ORDER BY b.name, i.period NULLS FIRST, i.device NULLS FIRST, i.tap NULLS FIRST
)sql";

struct BarRow {
    std::string name;
    std::optional<std::string> time_zone;
    bool has_hours = false;
    std::optional<bool> open_now;
    std::optional<int> opens_minute;
    std::optional<int> closes_minute;
    std::optional<std::string> device;
    std::optional<std::int64_t> tap;
    int day_start_minute = 0;
};

// AT TIME ZONE reads CET as a fixed offset without summer time, and Etc/GMT+1 as west of Greenwich.
constexpr std::string_view find_time_zone_sql = R"sql(
SELECT name FROM pg_timezone_names
WHERE lower(name) = lower($1) AND (name = 'UTC' OR name ~ '^[A-Z].*/' AND name !~ '[+-][0-9]')
)sql";

constexpr std::string_view create_and_lock_bar_sql = R"sql(
INSERT INTO tapline.bar (name) VALUES (btrim($1)) ON CONFLICT (name) DO UPDATE SET removed = false
)sql";

constexpr std::string_view update_bar_sql = R"sql(
UPDATE tapline.bar SET time_zone = $2, opening_hours = CASE WHEN $3 THEN $4::int4range[] END WHERE name = $1
)sql";

constexpr std::string_view move_device_sql = R"sql(
WITH moved AS (UPDATE tapline.controller SET bar = nullif(btrim($2), '') WHERE name = $1 RETURNING name)
INSERT INTO tapline.controller_event (controller, action, who, detail) SELECT name, 'bar', $3, $2 FROM moved
)sql";

constexpr std::string_view log_bar_devices_sql = R"sql(
INSERT INTO tapline.controller_event (controller, action, who, detail)
SELECT name, 'bar', $3, $2 FROM tapline.controller WHERE bar = $1
)sql";

// $1 a device, $2 an array of one time -> the row of former_bar that would end its stay at that
// time
constexpr std::string_view stay_until_sql = R"sql(
SELECT $1::text, t.at, s.bar FROM unnest($2::timestamptz[]) AS t (at) JOIN (
    SELECT left_at, bar FROM tapline.former_bar WHERE controller = $1
    UNION ALL SELECT 'infinity', bar FROM tapline.controller WHERE name = $1) s ON s.left_at >= t.at
ORDER BY s.left_at LIMIT 1
)sql";

constexpr std::string_view insert_stay_sql =
    "INSERT INTO tapline.former_bar (controller, left_at, bar) {} ON CONFLICT DO NOTHING";

// $1 and $2 as above, where a NULL time means always; $3 who
constexpr std::string_view forget_later_moves_sql = R"sql(
WITH forgotten AS (
    DELETE FROM tapline.former_bar WHERE controller = $1 AND left_at > coalesce(($2::timestamptz[])[1], '-infinity'))
INSERT INTO tapline.controller_event (controller, action, who, detail)
VALUES ($1, 'bar_since', $3, coalesce(($2::timestamptz[])[1]::text, 'always'))
)sql";

constexpr std::string_view mark_bar_removed_sql = R"sql(
WITH tokens AS (UPDATE tapline.image_token SET bar = NULL WHERE bar = $1)
UPDATE tapline.bar SET removed = true WHERE name = $1
AND (EXISTS (SELECT FROM tapline.former_bar WHERE bar = $1) OR EXISTS (SELECT FROM tapline.archived_takings WHERE bar = $1))
)sql";

std::string find_time_zone(pg::Session& session, const std::string& name) {
    const pg::Result rows = session.query(find_time_zone_sql, printable(name));
    if (rows.empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_time_zone",
            fmt::format("'{}' isn't the time zone of a place", printable(name, 80)),
            "use a name such as Europe/Berlin; `timedatectl list-timezones` lists them"
        );
    }
    return std::string(rows[0].text(0));
}

std::vector<Bar> select_bars(pg::Session& session, const std::optional<std::string>& name) {
    std::vector<Bar> bars;
    const std::string sql =
        compat::fleet_sql(fmt::format(select_bars_sql, pours::day_start_minute_sql));
    for (const BarRow& row : pg::decode_all<BarRow>(session.query(sql, name))) {
        if (row.opens_minute && row.closes_minute) {
            bars.back().hours->push_back({*row.opens_minute, *row.closes_minute});
        } else if (row.device) {
            bars.back().devices.push_back(*row.device);
        } else if (row.tap) {
            bars.back().taps.push_back(*row.tap);
        } else {
            const auto hours = row.has_hours ? std::optional(OpeningHours()) : std::nullopt;
            bars.push_back(
                {row.name, row.time_zone, hours, row.open_now, {}, {}, row.day_start_minute}
            );
        }
    }
    for (Bar& record : bars) {
        std::ranges::sort(record.devices, natural_less);
    }
    return bars;
}

/// The lock also keeps devices from joining the bar until the transaction ends.
Bar lock_bar(pg::Session& session, const std::string& name) {
    session.query(
        "SELECT FROM tapline.bar WHERE name = btrim($1) FOR UPDATE", bar_spelling(session, name)
    );
    return get_bar(session, name);
}

void store_bar(pg::Session& session, const Bar& record) {
    if (record.hours && !record.time_zone) {
        throw Error(
            ErrorKind::usage,
            "time_zone_needed",
            fmt::format("the opening hours of {} need a time zone", record.name),
            "give --time-zone, such as Europe/Berlin, or clear the hours with --hours none"
        );
    }
    pg::ArrayBuilder periods;
    for (const OpeningPeriod& period : record.hours.value_or(OpeningHours())) {
        periods.text(fmt::format("[{},{})", period.opens_minute, period.closes_minute));
    }
    session.query(update_bar_sql, record.name, record.time_zone, record.hours.has_value(), periods);
}

void move_devices(
    pg::Session& session,
    const std::vector<std::string>& devices,
    const std::string& name,
    const std::string& who
) {
    const std::string spelling = bar_spelling(session, name);
    for (const std::string& device : devices) {
        if (session.query(move_device_sql, device, spelling, who).affected() == 0) {
            throw Error(
                ErrorKind::usage,
                "unknown_controller",
                "there is no controller " + printable(device),
                "nothing was changed; `tapline-central devices list` lists them"
            );
        }
    }
}

/// Returns nothing for "always".
std::optional<std::int64_t> find_move_time_us(
    pg::Session& session, const std::string& device, const Backdating& backdating
) {
    const std::int64_t since_us = backdating.since_us.value_or(0);
    if (since_us <= 0) {
        return std::nullopt;
    }
    const std::int64_t now_us =
        session.integer("SELECT (extract(epoch FROM now()) * 1000000)::bigint");
    if (since_us > now_us) {
        throw Error(
            ErrorKind::usage,
            "future_move",
            "the time of the move is in the future",
            "run this command once the device has moved"
        );
    }
    pg::ArrayBuilder since;
    since.timestamp_us(since_us);
    const pg::Result stay = session.query(stay_until_sql, device, since);
    if (stay.empty() || stay[0].is_null(2)) {
        return since_us;
    }
    const auto old_start = backdating.day_starts_us.find(std::string(stay[0].text(2)));
    return old_start == backdating.day_starts_us.end()
               ? since_us
               : std::clamp(old_start->second, since_us, now_us);
}

std::map<std::string, std::int64_t> move_devices_since(
    pg::Session& session,
    const std::vector<std::string>& devices,
    const std::string& name,
    const std::string& who,
    const Backdating& backdating
) {
    std::map<std::string, std::int64_t> moved_us;
    for (const std::string& device : devices) {
        session.query("SELECT FROM tapline.controller WHERE name = $1 FOR NO KEY UPDATE", device);
        const auto since_us = find_move_time_us(session, device, backdating);
        pg::ArrayBuilder since;
        since.timestamp_us(since_us);
        session.query(fmt::format(insert_stay_sql, stay_until_sql), device, since);
        move_devices(session, {device}, name, who);
        session.query(forget_later_moves_sql, device, since, who);
        if (since_us) {
            moved_us[device] = *since_us;
        }
    }
    return moved_us;
}

void store_day_start(pg::Session& session, const std::string& name, std::optional<int> minute) {
    session.query("UPDATE tapline.bar SET day_start_minute = $2 WHERE name = $1", name, minute);
}

}  // namespace

void check_bar_name(const std::string& name) {
    if (trimmed(name).empty() || name.size() > max_bar_name_bytes || printable(name) != name) {
        throw Error(
            ErrorKind::usage,
            "bad_bar_name",
            "'" + printable(name) + "' can't be the name of a bar",
            fmt::format("use one line of at most {} bytes", max_bar_name_bytes)
        );
    }
}

std::vector<std::string> bar_names(pg::Session& session) {
    auto names =
        pg::decode_all<std::string>(session.run("SELECT name FROM tapline.bar WHERE NOT removed"));
    std::sort(names.begin(), names.end(), natural_less);
    return names;
}

std::string bar_spelling(pg::Session& session, const std::string& name) {
    return known_spelling(
        name, pg::decode_all<std::string>(session.run("SELECT name FROM tapline.bar"))
    );
}

std::vector<Bar> list_bars(pg::Session& session) {
    std::vector<Bar> bars = select_bars(session, std::nullopt);
    std::ranges::sort(bars, natural_less, &Bar::name);
    return bars;
}

Bar get_bar(pg::Session& session, const std::string& name) {
    const std::vector<Bar> bars = select_bars(session, bar_spelling(session, name));
    if (bars.empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_bar",
            fmt::format("there is no bar '{}'", printable(name)),
            "`tapline-central bars list` lists the bars"
        );
    }
    return bars.front();
}

Bar set_bar(
    pg::Session& session, const std::string& name, const BarUpdate& update, const std::string& who
) {
    pg::Transaction transaction(session);
    create_bar(session, bar_spelling(session, name));
    Bar record = get_bar(session, name);
    if (update.time_zone == "none") {
        record.time_zone.reset();
    } else if (!update.time_zone.empty()) {
        record.time_zone = find_time_zone(session, update.time_zone);
    }
    if (update.hours == "none") {
        record.hours.reset();
    } else if (!update.hours.empty()) {
        record.hours = parse_opening_hours(update.hours);
    }
    store_bar(session, record);
    if (!update.day_start.empty()) {
        const auto minute = update.day_start == "none"
                                ? std::nullopt
                                : std::optional(parse_day_start(update.day_start));
        store_day_start(session, record.name, minute);
    } else if (record.hours == OpeningHours() && record.day_start_minute != 0) {
        // A bar that closes for a while must not have its past nights cut at midnight.
        store_day_start(session, record.name, record.day_start_minute);
    }
    move_devices(session, update.add_devices, record.name, who);
    record = get_bar(session, name);
    transaction.commit();
    return record;
}

Bar rename_bar(
    pg::Session& session,
    const std::string& name,
    const std::string& new_name,
    const std::string& who
) {
    check_bar_name(new_name);
    pg::Transaction transaction(session);
    Bar record = lock_bar(session, name);
    // A bar may change the case of its own name.
    const std::string namesake = bar_spelling(session, new_name);
    if (!select_bars(session, namesake == record.name ? new_name : namesake).empty()) {
        throw Error(
            ErrorKind::refused,
            "bar_exists",
            fmt::format("there is already a bar '{}'", new_name),
            "to merge two bars, move the devices with `tapline-central devices bar`; "
            "a removed bar keeps its name until you rename it"
        );
    }
    session.query(log_bar_devices_sql, record.name, new_name, who);
    session.query("UPDATE tapline.bar SET name = btrim($2) WHERE name = $1", record.name, new_name);
    record = get_bar(session, new_name);
    transaction.commit();
    return record;
}

void remove_bar(pg::Session& session, const std::string& name, const std::string& who) {
    pg::Transaction transaction(session);
    const Bar record = lock_bar(session, name);
    if (!record.devices.empty()) {
        throw Error(
            ErrorKind::refused,
            "bar_has_devices",
            fmt::format("{} still has devices: {}", printable(name), first_few(record.devices, 5)),
            "retire them, or move them with `tapline-central devices bar`"
        );
    }
    session.query(log_bar_devices_sql, record.name, "", who);
    session.query("UPDATE tapline.controller SET bar = NULL WHERE bar = $1", record.name);
    drop_empty_bar(session, record.name);
    transaction.commit();
}

std::map<std::string, std::int64_t> assign_to_bar(
    pg::Session& session,
    const std::vector<std::string>& devices,
    const std::string& name,
    const std::string& who,
    const std::optional<Backdating>& backdating
) {
    if (!trimmed(name, " ").empty()) {
        check_bar_name(name);
    }
    pg::Transaction transaction(session);
    std::map<std::string, std::int64_t> moved_us;
    if (backdating) {
        moved_us = move_devices_since(session, devices, name, who, *backdating);
    } else {
        move_devices(session, devices, name, who);
    }
    transaction.commit();
    return moved_us;
}

void create_bar(pg::Session& session, const std::string& name) {
    check_bar_name(name);
    session.query(create_and_lock_bar_sql, name);
}

void place_device(
    pg::Session& session, const std::string& device, const std::string& name, const std::string& who
) {
    if (!name.empty()) {
        check_bar_name(name);
        move_devices(session, {device}, name, who);
    }
}

void drop_empty_bar(pg::Session& session, const std::string& name) {
    if (session.query(mark_bar_removed_sql, name).affected() == 0) {
        session.query("DELETE FROM tapline.bar WHERE name = $1", name);
    }
}

}  // namespace tapline::fleet
