#include "agent/cli/status_verb.hpp"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <thread>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/cli/journal_output.hpp"
#include "agent/cli/settings_flags.hpp"
#include "agent/doctor/look.hpp"
#include "agent/doctor/removed.hpp"
#include "agent/doctor/second_sender.hpp"
#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/kept_frames.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/living.hpp"
#include "agent/service/offline.hpp"
#include "agent/service/settings.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

constexpr int attention = 5;

/// The unit doesn't start before a handover, and says nothing.
std::string how_to_start(const std::string& journal) {
    std::error_code unreadable;
    const bool handed_over = std::filesystem::exists(service::drop_in_file, unreadable);
    return handed_over || !std::filesystem::exists(service::systemd_runs, unreadable)
               ? "start the agent: systemctl start tapline-agent"
               : "hand the journal to the service: sudo tapline-agent journal handover " +
                     in_shell_quotes(journal);
}

struct StatusArguments {
    service::Flags flags;
    bool json = false;
    int watch_s = 0;  ///< 0: once
};

/// What is known of one journal: from the agent, from the file, or why not.
struct Line {
    std::string file;
    std::string state = "stopped";
    int exit_code = attention;
    std::string what_to_do;
    std::optional<sync::SyncStatus> running;
    std::optional<service::JournalFacts> facts;
    std::string told_at;  ///< UTC: when the agent last wrote its status
    sync::Room room = sync::Room::ample;
    std::string trouble;

    void needs_attention(std::string_view what, std::string_view advice) {
        trouble = what;
        what_to_do = advice;
        exit_code = attention;
    }
};

void take_running(Line& line, const std::vector<service::AgentStatus>& agents) {
    const auto served = service::served_by(agents, line.file);
    if (!served) {
        return;
    }
    const auto& journal = served->journal;
    line.running = journal;
    line.state = std::string(sync::name_of(journal.state));
    line.exit_code = sync::exit_code_of(journal.state);
    line.what_to_do = std::string(sync::what_to_do(journal.state));
    if (line.exit_code == attention && !journal.hint.empty()) {
        line.what_to_do = journal.hint;
    }
    line.told_at = served->written_at;
}

/// Less is a busy evening.
constexpr std::chrono::seconds long_without_answer{5};

void take_silence(Line& line) {
    const auto asked = line.running ? line.running->asked_at : std::nullopt;
    const auto since = asked ? system_clock().now_utc() - *asked : UtcTime::duration(0);
    if (line.what_to_do.empty() && since >= long_without_answer) {
        line.what_to_do = fmt::format(
            "wait: no answer from central for {} s; pours are kept",
            std::chrono::duration_cast<std::chrono::seconds>(since).count()
        );
    }
}

/// An agent that moves says something new with every batch, and sends a pour within a second.
void take_standstill(Line& line) {
    constexpr std::chrono::seconds long_ago{60};
    const auto then = format_utc(system_clock().now_utc() - long_ago);
    const bool at_work = line.running && (line.running->state == sync::SyncState::idle ||
                                          line.running->state == sync::SyncState::sending);
    const auto& oldest = line.facts->oldest_recorded_at;
    if (at_work && line.facts->depth > 0 && oldest && *oldest < then && line.told_at < then) {
        line.needs_attention(
            fmt::format("pours are waiting, and the agent has done nothing since {}", line.told_at),
            "systemctl restart tapline-agent; if that hangs, the SD card is not responding: see "
            "dmesg"
        );
    }
}

/// An agent may write its status where this doesn't look.
void take_holder(Line& line) {
    const doctor::Look look;
    const auto lock = journal::real_journal_path(line.file).string() + ".tapline.lock";

    struct stat status {};

    const auto pid = look.number(lock);
    if (line.running || !pid || ::stat(lock.c_str(), &status) != 0 ||
        !look.has_open(*pid, status)) {
        return;
    }
    line.state = "in_use";
    line.what_to_do = fmt::format(
        "process {} has the journal, but its status wasn't found: give the same --status-file as "
        "for `run`",
        *pid
    );
}

/// Less room than the tap needs is as bad as anything that the agent says of itself.
void take_room(Line& line) {
    const auto days = line.running ? line.running->days_left : std::nullopt;
    line.room = sync::room_of(line.facts->free_bytes, days, sync::Room::ample);
    if (line.room == sync::Room::alarm) {
        line.what_to_do = std::string(sync::what_to_do(line.room));
        line.exit_code = attention;
    }
}

/// Seen here at once; an agent with nothing to write looks once a minute.
void take_card(Line& line) {
    if (!line.facts->read_only) {
        return;
    }
    const auto directory = std::filesystem::path(line.file).parent_path();
    const auto stopped = journal::read_only_error(directory, line.file);
    line.needs_attention(stopped.what(), stopped.hint());
}

/// Central's operator can mend it; who works at the tap should know that something is wrong.
void take_quarantine(Line& line) {
    // While central is away, that pour may long have been settled.
    if (!line.running || line.running->newest_quarantined.empty() ||
        line.running->state == sync::SyncState::away) {
        return;
    }
    const bool wrong_tap = line.running->newest_quarantined == "tap_not_yours";
    line.trouble = line.running->newest_quarantined == salvaged_code
                       ? "the journal was salvaged, and the report waits in central's quarantine"
                       : fmt::format(
                             "central keeps the newest pour in quarantine ({}): nobody was charged "
                             "for it",
                             line.running->newest_quarantined
                         );
    line.what_to_do =
        wrong_tap ? "central has other taps registered for this machine: run `tapline-central "
                    "controllers taps NAME --tap N`, then `tapline-central quarantine retry --all`"
                  : "tell central's operator: tapline-central quarantine list";
    line.what_to_do +=
        ". If that is done already, wait. Once the pour has left quarantine, the agent's next "
        "heartbeat clears this message (usually within a minute)";
    line.exit_code = attention;
}

/// Somebody removed the journal, and the tap's program hasn't noticed.
void take_removed(Line& line) {
    std::error_code unreadable;
    const auto file = std::filesystem::weakly_canonical(line.file, unreadable);
    if (unreadable) {
        return;
    }
    const doctor::Look look;
    if (const auto removed = doctor::find_removed(look, file)) {
        line.needs_attention(
            fmt::format(
                "{} was removed, and {} still pours into the old file",
                file.string(),
                look.process(removed->pid)
            ),
            "don't restart that program yet. First save its pours, then stop the program and run "
            "`status` again. To save the pours, run this while nobody pours: " +
                removed->save
        );
    }
}

/// The tap's pours fail meanwhile, and nothing else tells.
void take_lock(Line& line) {
    if (!line.running) {
        return;
    }
    if (!line.running->locked_by.empty()) {
        line.needs_attention(
            fmt::format(
                "the tap can't pour: {} has a write transaction open", line.running->locked_by
            ),
            journal::open_write_advice
        );
    } else if (line.running->left_wal_mode) {
        line.needs_attention(sync::left_wal_text, sync::left_wal_advice);
    }
}

/// What adoption refuses can also be set up after it.
void take_later_mistakes(Line& line) {
    if (const auto mounted = journal::find_mounted_alone(journal::real_journal_path(line.file))) {
        line.needs_attention(
            fmt::format("{}: {}", line.file, journal::describe(*mounted)),
            journal::mount_directory_advice(line.file, *mounted)
        );
    } else if (!line.facts->trigger_against_pours.empty()) {
        line.needs_attention(
            fmt::format(
                "the trigger {} deletes or changes pours; the journal refuses that, so the tap's "
                "pours fail",
                printable(line.facts->trigger_against_pours)
            ),
            "drop that trigger; the agent prunes old pours by itself (docs/room.md)"
        );
    }
}

void take_copies(Line& line) {
    if (!line.trouble.empty()) {
        return;
    }
    const auto real = journal::real_journal_path(line.file);
    const auto waiting = journal::waiting_directories(real, journal::Waiting::all);
    if (!waiting.empty()) {
        line.needs_attention(
            fmt::format("some of this journal's pours wait in {}", waiting.front().string()),
            journal::waiting_advice(real)
        );
        return;
    }
    if (const auto copy = journal::find_unsent_copy(real)) {
        line.trouble = fmt::format(
            "{} in {} and nowhere else; that file is a copy of an earlier journal",
            counted(copy->pours, "pour is", "pours are"),
            copy->file.string()
        );
        const bool more = line.exit_code == attention && !line.what_to_do.empty();
        line.what_to_do =
            (more ? line.what_to_do + "; then " : "") + journal::unsent_copy_advice(copy->file);
        line.exit_code = attention;
    }
}

/// The agent saves pours there when the journal's directory has been removed.
void take_spare_copy(Line& line, const std::filesystem::path& state_dir) {
    const auto copies =
        journal::whole_backups(state_dir / std::filesystem::path(line.file).filename());
    std::error_code missing;
    if (copies.empty() || std::filesystem::equivalent(
                              state_dir, std::filesystem::absolute(line.file).parent_path(), missing
                          )) {
        return;
    }
    line.trouble += fmt::format(
        "{}unsent pours of a removed journal are in {}",
        line.trouble.empty() ? "" : "; ",
        copies.front().string()
    );
    line.what_to_do = journal::unsent_copy_advice(copies.front()) + " " + line.what_to_do;
    line.exit_code = attention;
}

void take_facts(Line& line) {
    try {
        take_holder(line);
        journal::refuse_removed_companions(line.file);
        const journal::AsOwner as_owner(journal::real_journal_path(line.file));
        line.facts = service::read_facts(line.file);
        take_silence(line);
        take_standstill(line);
        take_room(line);
        take_quarantine(line);
        take_card(line);
        take_lock(line);
        take_later_mistakes(line);
        take_copies(line);
    } catch (const Error& failure) {
        line.trouble = failure.what();
        // The agent's advice may be from before the tap's program made this file.
        std::error_code unreadable;
        const bool new_file = (failure.code() == "not_adopted" || failure.code() == "emptied") &&
                              std::filesystem::exists(line.file, unreadable);
        // What the agent tried, and why it couldn't, is more than what is seen here, except for
        // processes that its sandbox hides.
        const bool agents_words = !new_file && line.exit_code == attention && line.running &&
                                  !line.running->hint.empty() &&
                                  failure.code() != "companion_removed" &&
                                  failure.code() != "mounted_alone";
        if (!agents_words) {
            line.what_to_do = failure.hint();
        }
        line.exit_code = attention;
        if (!line.running) {
            line.state = failure.code();
        }
    }
    take_removed(line);
}

/// Adds to the other findings. A mere suspicion doesn't change the exit code.
void check_sender(Line& line) {
    if (!line.facts) {
        return;
    }
    doctor::Check check;
    try {
        const auto facts = doctor::inspect_sender(doctor::Look(), line.file);
        check = doctor::evaluate_endpoint(facts);
        if (check.verdict != doctor::Verdict::fail && line.running) {
            check = doctor::evaluate_second_sender(facts);
        }
    } catch (const Error& failure) {
        check = {"", doctor::Verdict::warn, failure.what(), failure.hint(), ""};
    }
    if (check.verdict >= doctor::Verdict::warn) {
        line.trouble += (line.trouble.empty() ? "" : "; ") + check.measured;
        line.what_to_do += (line.what_to_do.empty() ? "" : ". ") + check.what_to_do;
    }
    if (check.verdict == doctor::Verdict::fail) {
        line.exit_code = attention;
    }
}

Line look_at_journal(
    const std::string& file,
    const service::Settings& settings,
    const std::vector<service::AgentStatus>& agents
) {
    Line line;
    line.file = file;
    line.what_to_do = how_to_start(file);
    take_running(line, agents);
    take_facts(line);
    take_spare_copy(line, settings.state_dir);
    check_sender(line);
    return line;
}

json time_or_null(const std::optional<UtcTime>& time) {
    return time ? json(format_utc(*time)) : json(nullptr);
}

json line_json(const Line& line) {
    json out = {
        {"file", line.file},
        {"state", line.state},
        {"running", line.running.has_value()},
        {"what_to_do", line.what_to_do},
        {"trouble", line.trouble},
    };
    if (line.facts) {
        out["journal_id"] = line.facts->identity.journal_id;
        out["epoch"] = line.facts->identity.epoch;
        out["revision"] = line.facts->identity.revision;
        out["acked_through"] = line.facts->identity.acked_through;
        out["max_seq"] = line.facts->max_seq;
        out["depth"] = line.facts->depth;
        out["depth_exact"] = line.facts->depth_exact;
        out["oldest_recorded_at"] = line.facts->oldest_recorded_at;
        out["free_bytes"] = line.facts->free_bytes;
        out["room"] = sync::name_of(line.room);
        out["read_only"] = line.facts->read_only;
        out["pruned_through"] = line.facts->identity.pruned_through;
    }
    if (line.running) {
        out["last_ack"] = time_or_null(line.running->last_ack);
        out["days_left"] = line.running->days_left;
        out["last_error"] = line.running->last_error;
        out["last_error_at"] = time_or_null(line.running->last_error_at);
        out["next_try"] = time_or_null(line.running->next_try);
        out["hold_reason"] = line.running->hold_reason;
        out["acked_pours"] = line.running->acked_pours;
        out["quarantined_pours"] = line.running->quarantined_pours;
    }
    return out;
}

void print_field(const char* name, const std::string& value) {
    if (!value.empty()) {
        fmt::print("{}", TextTable({{"", 12}, {}}, 2).row(name, value));
    }
}

std::string time_or(const std::optional<UtcTime>& time, const char* otherwise) {
    return time ? format_utc(*time) : otherwise;
}

std::string free_space(const Line& line) {
    auto text = fmt::format("{} MiB", line.facts->free_bytes / (1024 * 1024));
    if (line.running && line.running->days_left) {
        text += fmt::format(", about {} of pours", counted(*line.running->days_left, "day"));
    }
    if (line.room != sync::Room::ample) {
        text += fmt::format(" ({}): {}", sync::name_of(line.room), sync::what_to_do(line.room));
    }
    return text;
}

void print_line(const Line& line) {
    fmt::print("{}\n", line.file);
    print_field("state", line.state);
    if (line.facts) {
        const auto& facts = *line.facts;
        print_field("revision", facts.identity.revision);
        const auto oldest = facts.oldest_recorded_at
                                ? fmt::format(", the oldest from {}", *facts.oldest_recorded_at)
                                : "";
        print_field(
            "waiting",
            fmt::format(
                "{}{}{}",
                facts.depth_exact ? "" : "about ",
                counted(facts.depth, "pour"),
                facts.depth > 0 ? oldest : ""
            )
        );
        print_field("free space", free_space(line));
    }
    if (line.running) {
        const auto& running = *line.running;
        print_field("last ack", time_or(running.last_ack, "none since the agent started"));
        if (!running.last_error.empty()) {
            print_field(
                "last error",
                fmt::format("{} {}", time_or(running.last_error_at, ""), running.last_error)
            );
        }
        print_field("next try", time_or(running.next_try, ""));
        print_field("hold", running.hold_reason);
    }
    print_field("trouble", line.trouble);
    print_field("what to do", line.what_to_do.empty() ? "nothing" : line.what_to_do);
}

/// Agents that keep their old settings because the new ones are no good.
json tell_refused(const std::vector<service::AgentStatus>& agents, bool as_json) {
    json refused = json::array();
    for (const auto& agent : agents) {
        if (agent.refused_settings.empty()) {
            continue;
        }
        refused.push_back({{"name", agent.name}, {"why", agent.refused_settings}});
        if (!as_json) {
            fmt::print("{}\n", agent.name);
            print_field("settings", "the new settings were refused: " + agent.refused_settings);
            print_field("what to do", "fix agent.toml, then run systemctl reload tapline-agent");
        }
    }
    return refused;
}

/// What this verb couldn't read of the settings; the agent may run with older ones.
json tell_troubles(const std::vector<Error>& troubles, bool as_json) {
    json told = json::array();
    for (const auto& trouble : troubles) {
        told.push_back({{"why", trouble.what()}, {"what_to_do", trouble.hint()}});
        if (!as_json) {
            fmt::print("{}\n", trouble.what());
            print_field("what to do", trouble.hint());
        }
    }
    return told;
}

double per(std::int64_t amount, std::int64_t pieces) {
    return pieces > 0 ? static_cast<double>(amount) / static_cast<double>(pieces) : 0;
}

/// What the agents have cost the card since they started.
json tell_wear(const std::vector<service::AgentStatus>& agents, bool as_json) {
    constexpr double ms_per_hour = 3'600'000;
    json told = json::array();
    for (const auto& agent : agents) {
        const auto& wear = agent.wear;
        const double bytes_per_hour = per(wear.idle_bytes, wear.idle_ms) * ms_per_hour;
        const double syncs_per_hour = per(wear.idle_syncs, wear.idle_ms) * ms_per_hour;
        told.push_back({
            {"name", agent.name},
            {"pours", wear.pours},
            {"bytes_per_pour", per(wear.busy_bytes, wear.pours)},
            {"syncs_per_pour", per(wear.busy_syncs, wear.pours)},
            {"idle_s", wear.idle_ms / 1'000},
            {"bytes_per_idle_hour", bytes_per_hour},
            {"syncs_per_idle_hour", syncs_per_hour},
        });
        if (!as_json && wear.pours > 0) {
            fmt::print("{}\n", agent.name);
            print_field(
                "card",
                fmt::format(
                    "{:.1f} KB and {:.2f} syncs a pour; idle: {:.0f} bytes and {:.0f} syncs an "
                    "hour",
                    per(wear.busy_bytes, wear.pours) / 1'000,
                    per(wear.busy_syncs, wear.pours),
                    bytes_per_hour,
                    syncs_per_hour
                )
            );
        }
    }
    return told;
}

int status(const StatusArguments& arguments) {
    const auto [settings, troubles] =
        service::readable_settings(arguments.flags, process_environment());
    const auto agents = service::living_agents(settings.status_file, process_environment());
    std::vector<std::string> files = settings.journals;
    for (const auto& agent : agents) {
        for (const auto& journal : agent.journals) {
            if (settings.journals.empty()) {
                files.push_back(journal.file);
            }
        }
    }
    if (files.empty() && !troubles.empty()) {
        throw troubles.front();
    }
    if (files.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_journal",
            "no journal is named, and no running agent was found",
            "Give --journal FILE. On a new machine, run `sudo tapline-agent setup "
            "https://CENTRAL:PORT`."
        );
    }
    int worst = 0;
    json lines = json::array();
    for (const auto& file : files) {
        Line line = look_at_journal(file, settings, agents);
        if (!troubles.empty() && line.what_to_do == how_to_start(file)) {
            line.what_to_do = "first fix the settings, as described below; then " + line.what_to_do;
        }
        worst = std::max(worst, line.exit_code);
        if (arguments.json) {
            lines.push_back(line_json(line));
        } else {
            print_line(line);
        }
    }
    const json refused = tell_refused(agents, arguments.json);
    const json unreadable = tell_troubles(troubles, arguments.json);
    worst = refused.empty() && unreadable.empty() ? worst : attention;
    const json wear = tell_wear(agents, arguments.json);
    json certificates = json::array();
    for (const auto& agent : agents) {
        if (agent.certificate_until.empty()) {
            continue;
        }
        certificates.push_back({{"name", agent.name}, {"until", agent.certificate_until}});
        if (!arguments.json) {
            fmt::print("{}\n", agent.central);
            print_field("enrolled as", agent.name);
            print_field("certificate", "until " + agent.certificate_until);
        }
    }
    if (arguments.json) {
        print_json(
            {{"journals", lines},
             {"certificates", certificates},
             {"refused_settings", refused},
             {"settings_troubles", unreadable},
             {"wear", wear},
             {"exit_code", worst}}
        );
    }
    return worst;
}

/// Until somebody ends it; a screen is painted over, a pipe gets one text after the other.
int watch(const StatusArguments& arguments) {
    const bool paint = !arguments.json && ::isatty(STDOUT_FILENO) == 1;
    for (;;) {
        if (paint) {
            fmt::print("\033[H\033[2J");
        }
        if (!arguments.json) {
            fmt::print(
                "{}, every {} s; stop with Ctrl-C\n",
                format_utc(system_clock().now_utc()),
                arguments.watch_s
            );
        }
        const int worst = status(arguments);
        if (std::fflush(stdout) != 0) {
            return worst;  // nobody reads any more
        }
        std::this_thread::sleep_for(std::chrono::seconds(arguments.watch_s));
    }
}

}  // namespace

doctor::Group status_group(const service::Settings& settings, const std::string& file) {
    doctor::Group group;
    group.ids = {"status"};
    group.subject = file;
    group.limit = std::chrono::seconds(15);
    group.late = doctor::Verdict::warn;
    group.late_advice = "Run `tapline-agent doctor`; the SD card may be failing.";
    group.look = [settings, file](const doctor::Tell& tell) {
        const auto agents = service::living_agents(settings.status_file, process_environment());
        const Line line = look_at_journal(file, settings, agents);
        const auto verdict =
            line.exit_code == attention ? doctor::Verdict::fail : doctor::Verdict::ok;
        const auto text =
            line.trouble.empty() ? "the agent's state is " + line.state : line.trouble;
        tell({"status", verdict, text, line.what_to_do, ""});
    };
    return group;
}

void add_status_verb(Verb& app, int& exit_code) {
    auto arguments = std::make_shared<StatusArguments>();
    auto* verb = app.add_subcommand(
        "status", "Show the state of this machine's journals and what to do next"
    );
    verb->add_option(
        "--journal",
        arguments->flags.journals,
        "Journal file (default: from the settings or the running agent)"
    );
    add_config_flag(*verb, arguments->flags);
    verb->add_option(
        "--status-file", arguments->flags.status_file, "The status file given to `run`, if any"
    );
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->add_option(
            "--watch",
            arguments->watch_s,
            "Refresh interval in seconds (default 2); stop with Ctrl-C"
    )
        ->value_if_bare("2")
        ->in_range(1, 3600);
    verb->footer(
        "Works without the agent and without central. Run it as the journal's owner or as root.\n"
        "Example:\n  tapline-agent status --journal /var/lib/tap/journal.db\n"
        "Exit codes: 0 all is well, 2 usage, 4 central can't be reached, 5 somebody has to act."
    );
    verb->callback([arguments, &exit_code] {
        exit_code = run_verb(arguments->json, [&] {
            return arguments->watch_s > 0 ? watch(*arguments) : status(*arguments);
        });
    });
}

}  // namespace tapline::cli
