#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/stats.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

constexpr std::int64_t kib = 1024;

struct StatsArguments {
    std::string file;
    std::int64_t days = 14;
    bool json = false;
};

json history_json(const std::vector<journal::LogEntry>& history) {
    json list = history;
    for (auto& entry : list) {
        entry.erase("digest");
        entry.erase("duration_ms");
    }
    return list;
}

json boots_json(const std::vector<wire::Boot>& boots) {
    json list = json::array();
    for (const auto& boot : boots) {
        json steps = json::array();
        for (const auto& step : boot.steps) {
            steps.push_back({{"after_seq", step.after_seq}, {"delta_ms", step.delta_ms}});
        }
        list.push_back(
            {{"boot_id", boot.boot_id},
             {"first_seq", boot.first_seq},
             {"synchronized", boot.synchronized},
             {"steps", steps}}
        );
    }
    return list;
}

json stats_json(const journal::Stats& stats) {
    json days = json::array();
    for (const auto& day : stats.days) {
        json one = day.sum;
        one["day"] = day.day;
        one["tap"] = day.tap;
        days.push_back(std::move(one));
    }
    const auto& identity = stats.identity;
    return {
        {"journal_id", identity.journal_id},
        {"epoch", identity.epoch},
        {"revision", identity.revision},
        {"max_seq", stats.max_seq},
        {"adopted_through", identity.adopted_through},
        {"acked_through", identity.acked_through},
        {"prunable_through", identity.prunable_through},
        {"pruned_through", identity.pruned_through},
        {"statuses", stats.per_status},
        {"unsynced_per_tap", stats.waiting_per_tap},
        {"all", stats.all},
        {"waiting", stats.waiting},
        {"oldest_recorded_at", stats.oldest_recorded_at},
        {"days", days},
        {"prunable_rows", stats.prunable_rows},
        {"file_bytes", stats.file_bytes},
        {"wal_bytes", stats.wal_bytes},
        {"free_bytes", stats.free_bytes},
        {"history", history_json(stats.history)},
        {"clock", boots_json(stats.boots)}};
}

std::string price_text(std::int64_t cents) {
    return fmt::format(
        "{}{}.{:02}", cents < 0 ? "-" : "", std::abs(cents) / 100, std::abs(cents) % 100
    );
}

void print_counts(const char* title, const std::map<std::string, std::int64_t>& counts) {
    const TextTable table({{"", 14}, {"", 9, TextTable::right}}, 2);
    print_safely("{}\n", title);
    for (const auto& [name, count] : counts) {
        print_safely("{}", table.row(name.empty() ? "(none)" : printable(name, 40), count));
    }
    if (counts.empty()) {
        print_safely("  none\n");
    }
}

void print_stats(const std::string& file, const journal::Stats& stats) {
    print_safely(
        "{}: {}, {} for central{}\n",
        file,
        counted(stats.all.rows, "pour"),
        counted(stats.waiting.rows, "waits", "wait"),
        stats.waiting.rows > 0 && stats.oldest_recorded_at
            ? ", the oldest from " + printable(*stats.oldest_recorded_at)
            : ""
    );
    print_counts("by status", stats.per_status);
    print_counts("waiting, by tap", stats.waiting_per_tap);
    constexpr auto right = TextTable::right;
    const TextTable table(
        {{"DAY", 12},
         {"TAP", 5, right},
         {"POURS", 8, right},
         {"ML", 10, right},
         {"PRICE", 12, right}},
        2
    );
    print_safely("by day and tap\n{}", table.header());
    for (const auto& day : stats.days) {
        const auto row = table.row(
            day.day.empty() ? "(no date)" : printable(day.day),
            day.tap.empty() ? "(none)" : printable(day.tap, 20),
            day.sum.rows,
            day.sum.volume_ml,
            price_text(day.sum.price_cents)
        );
        print_safely("{}", row);
    }
    print_safely(
        "file {} KiB, WAL {} KiB, free {} MiB; {} may be pruned\n",
        stats.file_bytes / kib,
        stats.wal_bytes / kib,
        stats.free_bytes / (kib * kib),
        counted(stats.prunable_rows, "pour")
    );
}

int stats(const StatsArguments& arguments) {
    auto reading = journal::open_for_reading(arguments.file);
    const auto stats = journal::read_stats(reading, arguments.days);
    if (arguments.json) {
        print_json(stats_json(stats));
    } else {
        print_stats(arguments.file, stats);
    }
    return 0;
}

int schema(const StatsArguments& arguments) {
    auto reading = journal::open_for_reading(arguments.file);
    const auto objects = journal::read_stored_objects(reading.database);
    if (arguments.json) {
        print_json({{"revision", reading.revision}, {"objects", objects}});
        return 0;
    }
    for (const auto& object : objects) {
        if (!object.sql.empty()) {
            print_safely("{};\n", object.sql);
        }
    }
    return 0;
}

}  // namespace

void add_journal_stats(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<StatsArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "stats", "Show pours by status, backlog by tap, daily totals and file sizes"
    );
    add_journal_file(*verb, arguments->file);
    verb->add_option("--days", arguments->days, "Number of lines of daily totals (default 14)")
        ->in_range(std::int64_t{0}, journal::max_day_sums);
    verb->add_flag(
        "--json", arguments->json, "Print one JSON object, with the log and clock records"
    );
    verb->footer(
        {.examples = {"tapline-agent journal stats local_journal.db"},
         .notes = "Only reads; works while the agent runs. Totals add up what the tap recorded. A "
                  "value that isn't an integer counts as 0."}
    );
    verb->callback(verb_callback(arguments, exit_code, stats));

    const auto schema_arguments = std::make_shared<StatsArguments>();
    verb = journal_verbs.add_subcommand(
        "schema", "Print the SQL definition of every object in the file"
    );
    add_journal_file(*verb, schema_arguments->file);
    verb->add_flag("--json", schema_arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"tapline-agent journal schema local_journal.db"}, .notes = "Only reads."}
    );
    verb->callback(verb_callback(schema_arguments, exit_code, schema));
}

}  // namespace tapline::cli
