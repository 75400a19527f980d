#include "central/cli/ingest/bars.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/bars.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

constexpr const char* can_read_bars_sql =
    "SELECT has_table_privilege(to_regclass('tapline.bar'), 'SELECT') IS TRUE";

struct BarOptions {
    std::string name;
    std::string new_name;
    fleet::BarUpdate update;
};

pg::Session connect_for_bars(const Context& context) {
    pg::Session session(context.connect_options());
    // A downgrade that refuses to lose the hours stops at t0015_bars. They must be editable there.
    if (!session.run(can_read_bars_sql)[0].boolean(0)) {
        bar::require_rollout_tables(session);
    }
    return session;
}

std::optional<std::string> bar_hours_text(const fleet::Bar& record) {
    return record.hours ? std::optional(fleet::format_opening_hours(*record.hours)) : std::nullopt;
}

nlohmann::ordered_json bar_json(const fleet::Bar& record) {
    return {
        {"name", record.name},
        {"time_zone", record.time_zone},
        {"hours", bar_hours_text(record)},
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
        "{}\n  time zone  {}\n  hours      {}\n  devices    {}\n  taps       {}\n",
        title,
        record.time_zone.value_or("not set"),
        bar_hours_text(record).value_or("not set"),
        record.devices.empty() ? "none" : joined(record.devices),
        record.taps.empty() ? "none enrolled" : joined(record.taps)
    );
}

void print_bar(const Context& context, const fleet::Bar& record) {
    print(context, {{"bar", bar_json(record)}}, bar_text(record));
}

void run_bars_list(const Context& context) {
    pg::Session session = connect_for_bars(context);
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

void add_bars_set(Command& family, Context& context, const std::shared_ptr<BarOptions>& options) {
    Command* set = add_verb(family, context, "set", "create a bar, or change the given values");
    set->add_option("name", options->name, "the bar's name")->required();
    set->add_option("--time-zone", options->update.time_zone, "such as Europe/Berlin, or none")
        ->type_name("ZONE");
    set->add_option("--hours", options->update.hours, "the whole week's hours, or closed, or none")
        ->type_name("HOURS");
    set->add_option(
           "--device", options->update.add_devices, "move these devices and their taps to the bar"
    )
        ->type_name("NAME");
    set->callback([&context, options] {
        pg::Session session = connect_for_bars(context);
        print_bar(
            context, fleet::set_bar(session, options->name, options->update, revision::who())
        );
    });
}

}  // namespace

void add_bars_commands(Command& app, Context& context) {
    const auto options = std::make_shared<BarOptions>();
    Command* family =
        app.add_subcommand("bars", "keep each bar's devices, time zone and opening hours");
    family->require_subcommand();
    family->footer(
        "Examples:\n"
        "  tapline-central bars set 'Old Town' --time-zone Europe/Berlin --device tap-1 tap-2\n"
        "  tapline-central bars set 'Old Town' --hours 'mon-thu 17:00-01:00; fri,sat 17:00-04:00'\n"
        "  tapline-central bars list\n"
        "  tapline-central bars rename 'Old Town' Altstadt\n"
        "  tapline-central bars remove Harbour"
    );
    Command* list = add_verb(*family, context, "list", "list the bars, and whether they are open");
    list->callback([&context] { run_bars_list(context); });

    add_bars_set(*family, context, options);

    Command* rename = add_verb(*family, context, "rename", "rename a bar; it keeps its devices");
    rename->add_option("name", options->name, "the bar's name")->required();
    rename->add_option("new_name", options->new_name, "its new name")->required();
    rename->callback([&context, options] {
        pg::Session session = connect_for_bars(context);
        print_bar(
            context, fleet::rename_bar(session, options->name, options->new_name, revision::who())
        );
    });

    Command* remove = add_verb(*family, context, "remove", "remove a bar that has no devices");
    remove->add_option("name", options->name, "the bar's name")->required();
    remove->callback([&context, options] {
        pg::Session session = connect_for_bars(context);
        fleet::remove_bar(session, options->name, revision::who());
        print(context, {{"removed", options->name}}, "removed " + printable(options->name) + "\n");
    });
}

}  // namespace tapline::cli
