// `tapline-agent doctor bench`.
#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/doctor/card_bench.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

constexpr std::int64_t longest_bench_s = 120;
constexpr std::int64_t mib = std::int64_t{1024} * 1024;
constexpr int stalling = 1;

struct CardBenchArguments {
    service::Flags flags;
    std::string directory;
    std::int64_t seconds = doctor::usual_bench_time.count();
    bool json = false;
};

std::string directory_of(const CardBenchArguments& arguments) {
    if (!arguments.directory.empty()) {
        return arguments.directory;
    }
    const auto settings = settings_with_warnings(arguments.flags);
    if (settings.journals.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            "no directory or journal was given",
            "run tapline-agent doctor bench DIR, with a directory on the card"
        );
    }
    return std::filesystem::absolute(settings.journals.front()).parent_path().string();
}

json figures_json(const doctor::CardFigures& figures) {
    json commit = figures.commit;
    commit["per_s"] = figures.commits_per_s;
    return {
        {"directory", figures.directory.string()},
        {"file_system", figures.file_system},
        {"card", figures.card},
        {"fsync_4k", figures.sync},
        {"sequential",
         {{"bytes", figures.sequential_bytes}, {"kib_per_s", figures.sequential_kib_per_s}}},
        {"commit", commit},
        {"written_bytes", figures.written_bytes},
        {"bytes_at_most", doctor::bench_most_bytes},
        {"took_ms", figures.took.count()},
        {"verdict", doctor::name_of(doctor::judge(figures))},
        {"what_it_means", doctor::in_words(figures)}};
}

void print_spread(const char* name, const doctor::Spread& spread) {
    print_safely(
        "  {:<26} p50 {:>7.1f} ms   p99 {:>7.1f} ms   max {:>7.1f} ms   samples: {}\n",
        name,
        static_cast<double>(spread.p50_us) / 1000,
        static_cast<double>(spread.p99_us) / 1000,
        static_cast<double>(spread.max_us) / 1000,
        spread.count
    );
}

void print_figures(const doctor::CardFigures& figures) {
    print_safely(
        "{}: {}{}{}\n",
        figures.directory.string(),
        figures.file_system,
        figures.card.empty() ? "" : ", card ",
        figures.card
    );
    print_spread("fsync of 4 KiB", figures.sync);
    print_safely(
        "  {:<26} {:.1f} MiB/s   {} MiB written\n",
        "writing in sequence",
        static_cast<double>(figures.sequential_kib_per_s) / 1024,
        figures.sequential_bytes / mib
    );
    print_spread("commit of one pour", figures.commit);
    print_safely("  {:<26} {} a second\n", "commits", figures.commits_per_s);
    for (const auto& sentence : doctor::in_words(figures)) {
        print_safely("{}\n", sentence);
    }
}

int bench(const CardBenchArguments& arguments) {
    const auto figures =
        doctor::bench_card(directory_of(arguments), std::chrono::seconds(arguments.seconds));
    if (arguments.json) {
        print_json(figures_json(figures));
    } else {
        print_figures(figures);
    }
    return doctor::judge(figures) == doctor::CardVerdict::stalls ? stalling : 0;
}

}  // namespace

void add_doctor_bench(Command& doctor, int& exit_code) {
    auto arguments = std::make_shared<CardBenchArguments>();
    auto* verb = doctor.add_subcommand(
        "bench", "Measure the card's speed and how long a pour takes to commit"
    );
    verb->add_option(
        "directory", arguments->directory, "A directory on the card (default: the journal's)"
    );
    add_config_flag(*verb, arguments->flags);
    verb->add_option("--seconds", arguments->seconds, "Time limit (default 15)")
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{1}, longest_bench_s);
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"sudo tapline-agent doctor bench /var/lib/tap"},
         .notes = fmt::format(
             "Writes at most {} MiB into DIR/.tapline-bench and removes it. If a run is killed, "
             "the next one cleans up. The tap's pours may be slower during the measurement.\nExit "
             "codes: 0 measured, 1 this card stalls, 2 usage, 3 another run is active, 5 disk "
             "error.",
             doctor::bench_most_bytes / mib
         )}
    );
    verb->callback(verb_callback(arguments, exit_code, bench));
}

}  // namespace tapline::cli
