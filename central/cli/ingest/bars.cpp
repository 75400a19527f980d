#include "central/cli/ingest/bars.hpp"

#include <algorithm>
#include <chrono>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "central/cli/support/confirm.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/time_zone.hpp"
#include "central/ingest/actions/device_actions.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/web/service.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

// PostgreSQL reads a name with an offset by POSIX, where UTC+1 is west of UTC.
constexpr std::string_view set_named_zone_sql =
    "SELECT set_config('TimeZone', $1, false) WHERE $1 ~ '^[A-Za-z_/-]+$'";

struct BarOptions {
    std::string name;
    std::string new_name;
    std::string since;
    fleet::BarUpdate update;
};

std::optional<std::string> bar_hours_text(const fleet::Bar& record) {
    return record.hours ? std::optional(fleet::format_opening_hours(*record.hours)) : std::nullopt;
}

std::string day_start_text(const fleet::Bar& record) {
    return fmt::format("{:02}:{:02}", record.day_start_minute / 60, record.day_start_minute % 60);
}

nlohmann::ordered_json bar_json(const fleet::Bar& record) {
    return {
        {"name", record.name},
        {"time_zone", record.time_zone},
        {"hours", bar_hours_text(record)},
        {"day_starts", day_start_text(record)},
        {"open_now", record.open_now},
        {"devices", record.devices},
        {"taps", record.taps}};
}

std::string bar_text(const fleet::Bar& record) {
    std::string title = printable(record.name);
    if (record.open_now) {
        title += *record.open_now ? " (open now)" : " (closed now)";
    }
    return fmt::format(
        "{}\n  time zone  {}\n  hours      {}\n  day starts {}\n  devices    {}\n  taps       {}\n",
        title,
        record.time_zone.value_or("not set"),
        bar_hours_text(record).value_or("not set"),
        day_start_text(record),
        record.devices.empty() ? "none" : joined(record.devices),
        record.taps.empty() ? "none enrolled" : joined(record.taps)
    );
}

void print_bar(const Context& context, const fleet::Bar& record) {
    print(context, {{"bar", bar_json(record)}}, bar_text(record));
}

void run_bars_list(const Context& context) {
    pg::Session session(context.connect_options());
    auto list = nlohmann::ordered_json::array();
    std::string text;
    for (const fleet::Bar& record : fleet::list_bars(session)) {
        list.push_back(bar_json(record));
        text += bar_text(record);
    }
    print(
        context,
        {{"bars", list}},
        text.empty() ? "no bars; `tapline-central bars set NAME` creates one\n" : text
    );
}

void run_bars_set(const Context& context, const BarOptions& options) {
    pg::Session session(context.connect_options());
    const std::vector<fleet::Bar> bars = fleet::list_bars(session);
    const std::string note = confirm_new_bar(Confirmation().asks(context), session, options.name);
    const fleet::Bar record =
        fleet::set_bar(session, options.name, options.update, revision::who());
    std::cerr << (bars.empty() ? "" : note);
    print_bar(context, record);
    const auto old = std::ranges::find(bars, record.name, &fleet::Bar::name);
    if (old != bars.end() && old->day_start_minute != record.day_start_minute) {
        std::cerr << fmt::format(
            "The day's start has changed, so past days are recounted. To keep it, use --day-starts "
            "{}.\n",
            day_start_text(*old)
        );
    } else if (old != bars.end() && old->time_zone != record.time_zone) {
        std::cerr << "The time zone has changed, so past days are recounted.\n";
    }
    if (!options.update.hours.empty() && record.hours &&
        fleet::stays_open_at(*record.hours, record.day_start_minute)) {
        std::cerr << fmt::format(
            "Warning: the day starts at {}, while the bar is open. --day-starts sets another "
            "time.\n",
            day_start_text(record)
        );
    }
}

void add_bars_set(Command& family, Context& context, const std::shared_ptr<BarOptions>& options) {
    Command* set = add_verb(family, context, "set", "create a bar, or change the given values");
    set->add_option("name", options->name, "the bar's name")->required();
    set->add_option("--time-zone", options->update.time_zone, "such as Europe/Berlin, or none")
        ->type_name("ZONE");
    set->add_option("--hours", options->update.hours, "the whole week's hours, or closed, or none")
        ->type_name("HOURS");
    set->add_option(
           "--day-starts",
           options->update.day_start,
           "when its business day starts, or none for its latest closing time"
    )
        ->type_name("HH:MM");
    set->add_option(
           "--device", options->update.add_devices, "move these devices and their taps to the bar"
    )
        ->type_name("NAME");
    set->callback([&context, options] { run_bars_set(context, *options); });
}

std::string backdating_text(const std::map<std::string, std::int64_t>& moved_us) {
    std::string text = moved_us.empty() ? "All their pours now count there.\n" : "";
    for (const auto& [device, since_us] : moved_us) {
        const UtcTime since(std::chrono::milliseconds(since_us / 1'000));
        text += fmt::format("{}: its pours since {} now count there.\n", device, format_utc(since));
    }
    return text + "This replaces the moves of that time. Archived days stay as they are.\n";
}

void run_assign_bar(const Context& context, BarOptions options) {
    const std::vector<std::string>& devices = options.update.add_devices;
    pg::Session session = options.since.empty() ? pg::Session(context.connect_options())
                                                : connect_in_zone(context, "");
    options.name = fleet::bar_spelling(session, options.name);
    const std::string note = confirm_new_bar(Confirmation().asks(context), session, options.name);
    const auto moved_us =
        actions::move_to_bar(session, {devices, options.name, options.since}, revision::who());
    std::cerr << note;
    print(
        context,
        {{"bar", options.name}, {"controllers", devices}},
        fmt::format(
            "the page shows {} under {}\n{}",
            joined(devices),
            options.name.empty() ? "no bar" : options.name,
            options.since.empty() ? "" : backdating_text(moved_us)
        )
    );
}

}  // namespace

pg::Session connect_in_zone(const Context& context, const std::string& option) {
    pg::Session session(context.connect_options());
    const std::string zone =
        option.empty() ? context.settings().page.zone : pg::unambiguous_zone(option);
    if (pours::query_or_empty(session, set_named_zone_sql, zone).empty()) {
        if (option.empty()) {
            page::require_zone(session, context.settings().page);
        }
        throw Error(
            ErrorKind::usage,
            "bad_zone",
            fmt::format("'{}' isn't the name of a time zone", printable(zone, 40)),
            "give --zone a name such as Europe/Berlin"
        );
    }
    // The check above was rolled back.
    session.query(set_named_zone_sql, zone);
    return session;
}

void add_bar_option(Command& command, std::string& name) {
    command.add_option("--bar", name, "the bar in which it stands; a new name creates the bar")
        ->type_name("NAME");
}

std::string confirm_new_bar(bool asks, pg::Session& session, const std::string& name) {
    const auto [is_new, similar] = actions::check_new_bar(session, name);
    const std::string doubt =
        similar.empty() ? "" : "There is a bar '" + printable(similar) + "'. ";
    const std::string typed = printable(std::string(trimmed(name, " ")));
    if (asks && !doubt.empty() &&
        ask_yes_or_no(doubt + "Create '" + typed + "' too? [y/N]") != true) {
        throw Error(
            ErrorKind::refused,
            "not_confirmed",
            "nothing was done",
            "repeat the command with the name " + in_shell_quotes(printable(similar))
        );
    }
    return is_new ? fmt::format(
                        "{}Created the bar '{}'; `tapline-central bars set` changes its time zone "
                        "and hours.\n",
                        asks ? "" : doubt,
                        typed
                    )
                  : "";
}

void add_bar_filter(Command& command, std::optional<std::string>& name) {
    const auto take = [&name](const std::string& value) { name = value; };
    command.add_option_function("--bar", take, "only this bar; '' for devices without one")
        ->type_name("NAME");
}

void add_assign_bar_command(Command& controllers, Context& context) {
    const auto options = std::make_shared<BarOptions>();
    Command* verb = add_verb(controllers, context, "bar", "move devices to a bar");
    verb->add_option("bar", options->name, "the bar's name; '' for none")->required();
    verb->add_option("names", options->update.add_devices, "the controllers")->required();
    verb->add_option(
            "--since", options->since, "they have been there since this day or time, or always"
    )
        ->type_name("TIME");
    verb->footer(
        {.examples =
             {"tapline-central devices bar 'Old Town' tap-1 tap-2",
              "tapline-central devices bar Harbour tap-3 --since 'last friday'"},
         .notes = "Earlier pours stay with a device's previous bar, if it had one."}
    );
    verb->callback([&context, options] { run_assign_bar(context, *options); });
}

void add_bars_commands(Command& app, Context& context) {
    const auto options = std::make_shared<BarOptions>();
    Command* family =
        app.add_subcommand("bars", "keep each bar's devices, time zone and opening hours");
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central bars set 'Old Town' --time-zone Europe/Berlin --device tap-1 tap-2",
              "tapline-central bars set Pub --hours 'mon-thu 17:00-01:00; fri,sat 17:00-04:00'",
              "tapline-central bars list",
              "tapline-central bars rename 'Old Town' Altstadt",
              "tapline-central bars remove Harbour"}}
    );
    Command* list = add_verb(*family, context, "list", "list the bars, and whether they are open");
    list->callback([&context] { run_bars_list(context); });

    add_bars_set(*family, context, options);

    Command* rename = add_verb(*family, context, "rename", "rename a bar; it keeps its devices");
    rename->add_option("name", options->name, "the bar's name")->required();
    rename->add_option("new_name", options->new_name, "its new name")->required();
    rename->callback([&context, options] {
        pg::Session session(context.connect_options());
        print_bar(
            context, fleet::rename_bar(session, options->name, options->new_name, revision::who())
        );
    });

    Command* remove = add_verb(*family, context, "remove", "remove a bar that has no devices");
    remove->add_option("name", options->name, "the bar's name")->required();
    remove->callback([&context, options] {
        pg::Session session(context.connect_options());
        fleet::remove_bar(session, options->name, revision::who());
        print(context, {{"removed", options->name}}, "removed " + printable(options->name) + "\n");
    });
}

}  // namespace tapline::cli
