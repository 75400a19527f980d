#include "central/ingest/actions/device_actions.hpp"

#include <fmt/format.h>

#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "central/ingest/fleet/overview.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/ingest/pours/input.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/similar.hpp"
#include "common/strings.hpp"

namespace tapline::actions {

namespace {

constexpr std::string_view mark_clock_sql = R"sql(
INSERT INTO tapline.controller_event (controller, action, who) SELECT $1, 'clock_seen', $2
WHERE NOT EXISTS (SELECT FROM tapline.controller_event WHERE controller = $1 AND action = 'clock_seen')
)sql";

constexpr std::string_view use_bar_zone_sql =
    "SELECT set_config('TimeZone', time_zone, false) FROM tapline.bar"
    " WHERE name = btrim($1) AND time_zone IS NOT NULL";

/// A day or a local time is read by the bar's own clock, or else by the page's.
fleet::Backdating read_backdating(pg::Session& session, const BarMove& move) {
    if (move.since == "always") {
        return {};
    }
    if (move.since.find(':') != std::string::npos) {
        session.query(use_bar_zone_sql, move.bar);
        return {pours::parse_time_us(session, move.since)};
    }
    const auto days = pours::BarDays(session).find(move.since);
    const auto own = std::ranges::find(days, trimmed(move.bar, " "), &pours::BarDay::bar);
    fleet::Backdating backdating{(own == days.end() ? days.front() : *own).time.from_us};
    for (const pours::BarDay& day : days) {
        backdating.day_starts_us[day.bar] = day.time.from_us;
    }
    return backdating;
}

[[noreturn]] void throw_unknown(const char* code, const std::string& name) {
    throw Error(
        ErrorKind::usage,
        code,
        printable(name) + " isn't known",
        "`tapline-central devices` lists the devices"
    );
}

std::string digits_of(std::string text) {
    std::erase_if(text, [](char c) { return c < '0' || c > '9'; });
    return text;
}

}  // namespace

DeviceToken make_token(pg::Session& session, const TokenRequest& request, const std::string& who) {
    DeviceToken made;
    made.command = fleet::agent_setup_command(session, request.central_url);
    made.invitation = fleet::invite(session, request.device, request.lifetime, who);
    made.token = fleet::token_of(request.root, made.invitation.code);
    made.shared_taps = fleet::find_shared_taps(session, request.device.name, made.invitation.taps);
    return made;
}

Approval plan_approval(pg::Session& session, const std::vector<std::string>& names) {
    const auto candidates = names.empty() ? fleet::pending_image_devices(session) : names;
    Approval plan{{candidates.begin(), candidates.end()}, {}, {}};
    for (const fleet::WaitingDevice& device : fleet::waiting_devices(session)) {
        if (!plan.approved.contains(device.name) || device.shared_taps.empty()) {
            continue;
        }
        (names.empty() ? plan.skipped : plan.sharing).push_back(device);
        if (names.empty()) {
            plan.approved.erase(device.name);
        }
    }
    return plan;
}

void approve_listed(
    pg::Session& session,
    const std::vector<std::string>& names,
    const std::string& who,
    const std::string& bar_name
) {
    const std::set<std::string> wanted(names.begin(), names.end());
    if (!std::ranges::includes(plan_approval(session, {}).approved, wanted)) {
        throw Error(
            ErrorKind::refused,
            "devices_changed",
            "these devices have changed meanwhile, so none was approved",
            "check the list again"
        );
    }
    fleet::approve(session, wanted, who, bar_name);
}

RemovalEffect preview_removal(
    pg::Session& session, const std::string& name, const std::string& journal_id
) {
    RemovalEffect effect;
    for (const fleet::FleetLine& line : fleet::overview(session)) {
        if (line.controller == name &&
            (journal_id.empty() || line.journal_id == lower_case(journal_id))) {
            effect = {line.status, effect.unsent_pours + line.waiting};
        }
    }
    if (effect.status.empty() && journal_id.empty()) {
        throw_unknown("unknown_controller", name);
    }
    if (effect.status.empty()) {
        throw_unknown("unknown_journal", fmt::format("journal {} of {}", journal_id, name));
    }
    return effect;
}

void mark_clock_seen(pg::Session& session, const std::string& name, const std::string& who) {
    if (session.query("SELECT FROM tapline.controller WHERE name = $1", printable(name)).empty()) {
        throw_unknown("unknown_controller", name);
    }
    // The mark would also hide a later fault.
    if (std::ranges::count(
            fleet::find_wrong_clocks(session), name, &fleet::WrongClock::controller
        ) == 0) {
        throw Error(
            ErrorKind::refused,
            "clock_is_right",
            "central knows of no wrong clock on " + name,
            "nothing needs to be marked"
        );
    }
    session.query(mark_clock_sql, name, who);
}

std::map<std::string, std::int64_t> move_to_bar(
    pg::Session& session, BarMove move, const std::string& who
) {
    move.bar = fleet::bar_spelling(session, move.bar);
    std::optional<fleet::Backdating> backdating;
    if (!move.since.empty()) {
        backdating = read_backdating(session, move);
    }
    return fleet::assign_to_bar(session, move.devices, move.bar, who, backdating);
}

NewBar check_new_bar(pg::Session& session, const std::string& name) {
    const std::string wanted(trimmed(name, " "));
    if (wanted.empty() || !pours::is_storable(wanted) ||
        !session
             .query("SELECT FROM tapline.bar WHERE name = $1", fleet::bar_spelling(session, wanted))
             .empty()) {
        return {};
    }
    for (const std::string& known : fleet::bar_names(session)) {
        // A chain may number its bars.
        if (digits_of(known) == digits_of(wanted) &&
            is_similar(fold_case(wanted), fold_case(known))) {
            return {true, known};
        }
    }
    return {true};
}

}  // namespace tapline::actions
