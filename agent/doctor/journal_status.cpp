#include "agent/doctor/journal_status.hpp"

#include <chrono>
#include <filesystem>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/look.hpp"
#include "agent/doctor/removed.hpp"
#include "agent/doctor/second_sender.hpp"
#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/living.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

/// Before a handover the unit silently refuses to start.
std::string start_advice(const std::string& journal) {
    std::error_code unreadable;
    const bool handed_over = std::filesystem::exists(service::drop_in_file, unreadable);
    return handed_over || !std::filesystem::exists(service::systemd_runs, unreadable)
               ? "start the agent: systemctl start tapline-agent"
               : "hand the journal to the service: sudo tapline-agent journal handover " +
                     in_shell_quotes(journal);
}

void apply_agent_status(JournalStatus& status, const std::vector<service::AgentStatus>& agents) {
    const auto served = service::served_by(agents, status.file);
    if (!served) {
        return;
    }
    const auto& journal = served->journal;
    status.running = journal;
    status.state = std::string(sync::name_of(journal.state));
    status.exit_code = sync::exit_code_of(journal.state);
    status.what_to_do = std::string(sync::what_to_do(journal.state));
    if (status.exit_code == exit_needs_attention && !journal.hint.empty()) {
        status.what_to_do = journal.hint;
    }
    status.reported_at = served->written_at;
}

/// Shorter delays are normal on a busy evening.
constexpr std::chrono::seconds slow_answer_threshold{5};

void check_pending_request(JournalStatus& status) {
    const auto asked = status.running ? status.running->asked_at : std::nullopt;
    const auto since = asked ? system_clock().now_utc() - *asked : UtcTime::duration(0);
    if (status.what_to_do.empty() && since >= slow_answer_threshold) {
        status.what_to_do = fmt::format(
            "wait: no answer from central for {} s; pours are kept",
            std::chrono::duration_cast<std::chrono::seconds>(since).count()
        );
    }
}

/// A working agent updates its status with every batch, and sends a pour within a second.
void check_agent_progress(JournalStatus& status) {
    constexpr std::chrono::seconds stall_threshold{60};
    const auto then = format_utc(system_clock().now_utc() - stall_threshold);
    const bool active = status.running && (status.running->state == sync::SyncState::idle ||
                                           status.running->state == sync::SyncState::sending);
    const auto& oldest = status.facts->oldest_recorded_at;
    if (active && status.facts->depth > 0 && oldest && *oldest < then &&
        status.reported_at < then) {
        status.needs_attention(
            fmt::format(
                "pours are waiting, and the agent has done nothing since {}", status.reported_at
            ),
            "systemctl restart tapline-agent; if that hangs, the SD card is not responding: see "
            "dmesg"
        );
    }
}

/// An agent may write its status to a file that we don't know.
void check_lock_holder(JournalStatus& status) {
    const Look look;
    const auto lock = journal::real_journal_path(status.file).string() + ".tapline.lock";

    struct stat lock_file {};

    const auto pid = look.number(lock);
    if (status.running || !pid || ::stat(lock.c_str(), &lock_file) != 0 ||
        !look.has_open(*pid, lock_file)) {
        return;
    }
    status.state = "in_use";
    status.what_to_do = fmt::format(
        "process {} has the journal, but its status wasn't found: give the same --status-file as "
        "for `run`",
        *pid
    );
}

/// Too little free space for the tap takes priority over the agent's own advice.
void check_free_space(JournalStatus& status) {
    const auto days = status.running ? status.running->days_left : std::nullopt;
    status.room = sync::room_of(status.facts->free_bytes, days, sync::Room::ample);
    if (status.room == sync::Room::alarm) {
        status.what_to_do = std::string(sync::what_to_do(status.room));
        status.exit_code = exit_needs_attention;
    }
}

/// An idle agent checks for a read-only SD card only once a minute.
void check_read_only(JournalStatus& status) {
    if (!status.facts->read_only) {
        return;
    }
    const auto directory = std::filesystem::path(status.file).parent_path();
    const auto stopped = journal::read_only_error(directory, status.file);
    status.needs_attention(stopped.what(), stopped.hint());
}

/// Only central's operator can repair this, but the staff at the tap should know that something is
/// wrong.
void check_quarantine(JournalStatus& status) {
    // While central is away, that pour may long have been settled.
    if (!status.running || status.running->newest_quarantined.empty() ||
        status.running->state == sync::SyncState::away) {
        return;
    }
    const bool wrong_tap = status.running->newest_quarantined == "tap_not_yours";
    status.trouble =
        status.running->newest_quarantined == salvaged_code
            ? "the journal was salvaged, and the report waits in central's quarantine"
            : fmt::format(
                  "central keeps the newest pour in quarantine ({}): nobody was charged "
                  "for it",
                  status.running->newest_quarantined
              );
    status.what_to_do =
        wrong_tap ? "central has other taps registered for this machine: run `tapline-central "
                    "controllers taps NAME --tap N`, then `tapline-central quarantine retry --all`"
                  : "tell central's operator: tapline-central quarantine list";
    status.what_to_do +=
        ". If that is done already, wait. Once the pour has left quarantine, the agent's next "
        "heartbeat clears this message (usually within a minute)";
    status.exit_code = exit_needs_attention;
}

/// Somebody removed the journal, and the tap's program hasn't noticed.
void check_removed_journal(JournalStatus& status) {
    std::error_code unreadable;
    const auto file = std::filesystem::weakly_canonical(status.file, unreadable);
    if (unreadable) {
        return;
    }
    const Look look;
    if (const auto removed = find_removed(look, file)) {
        status.needs_attention(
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

/// The tap's pours fail meanwhile, and nothing else reports it.
void check_write_lock(JournalStatus& status) {
    if (!status.running) {
        return;
    }
    if (!status.running->locked_by.empty()) {
        status.needs_attention(
            fmt::format(
                "the tap can't pour: {} has a write transaction open", status.running->locked_by
            ),
            journal::open_write_advice
        );
    } else if (status.running->left_wal_mode) {
        status.needs_attention(sync::left_wal_text, sync::left_wal_advice);
    }
}

/// What adoption refuses can also be set up after it.
void check_mounts_and_triggers(JournalStatus& status) {
    if (const auto mounted = journal::find_mounted_alone(journal::real_journal_path(status.file))) {
        status.needs_attention(
            fmt::format("{}: {}", status.file, journal::describe(*mounted)),
            journal::mount_directory_advice(status.file, *mounted)
        );
    } else if (!status.facts->trigger_against_pours.empty()) {
        status.needs_attention(
            fmt::format(
                "the trigger {} deletes or changes pours; the journal refuses that, so the tap's "
                "pours fail",
                printable(status.facts->trigger_against_pours)
            ),
            "drop that trigger; the agent prunes old pours by itself (docs/room.md)"
        );
    }
}

void check_unsent_copies(JournalStatus& status) {
    if (!status.trouble.empty()) {
        return;
    }
    const auto real = journal::real_journal_path(status.file);
    const auto waiting = journal::waiting_directories(real, journal::Waiting::all);
    if (!waiting.empty()) {
        status.needs_attention(
            fmt::format("some of this journal's pours wait in {}", waiting.front().string()),
            journal::waiting_advice(real)
        );
        return;
    }
    if (const auto copy = journal::find_unsent_copy(real)) {
        status.trouble = fmt::format(
            "{} in {} and nowhere else; that file is a copy of an earlier journal",
            counted(copy->pours, "pour is", "pours are"),
            copy->file.string()
        );
        const bool more = status.exit_code == exit_needs_attention && !status.what_to_do.empty();
        status.what_to_do =
            (more ? status.what_to_do + "; then " : "") + journal::unsent_copy_advice(copy->file);
        status.exit_code = exit_needs_attention;
    }
}

/// The agent saves pours there when the journal's directory has been removed.
void check_spare_copy(JournalStatus& status, const std::filesystem::path& state_dir) {
    const auto copies =
        journal::whole_backups(state_dir / std::filesystem::path(status.file).filename());
    std::error_code missing;
    if (copies.empty() ||
        std::filesystem::equivalent(
            state_dir, std::filesystem::absolute(status.file).parent_path(), missing
        )) {
        return;
    }
    status.trouble += fmt::format(
        "{}unsent pours of a removed journal are in {}",
        status.trouble.empty() ? "" : "; ",
        copies.front().string()
    );
    status.what_to_do = journal::unsent_copy_advice(copies.front()) + " " + status.what_to_do;
    status.exit_code = exit_needs_attention;
}

void add_trouble(JournalStatus& status, const std::string& what, const std::string& advice) {
    status.trouble += (status.trouble.empty() ? "" : "; ") + what;
    status.what_to_do += (status.what_to_do.empty() ? "" : ". ") + advice;
}

/// Any other failed order leaves a working journal, and central's rollout reports it.
void check_failed_probation(JournalStatus& status) {
    const auto& attempt = status.facts->attempt;
    if (attempt.is(wire::AttemptState::failed) && !attempt.unproven.empty() &&
        attempt.unproven == status.facts->user_revision) {
        add_trouble(
            status,
            fmt::format(
                "the tap may be unable to pour: the revision {} failed and hasn't been reverted",
                printable(attempt.unproven)
            ),
            "see the agent's log for what keeps it from reverting: journalctl -u tapline-agent"
        );
        status.exit_code = exit_needs_attention;
    }
}

void check_oversized_rows(JournalStatus& status) {
    const auto& rows = status.facts->oversized;
    if (rows.count == 0) {
        return;
    }
    add_trouble(
        status,
        fmt::format(
            "{} values that were too large to send; they are saved in {}{}",
            counted(rows.count, "pour has", "pours have"),
            rows.directory.string(),
            rows.full ? ", which is full, so further ones are lost when their pours are pruned" : ""
        ),
        "move those files off this device, and have the tap's program store smaller values"
    );
    status.exit_code = exit_needs_attention;
}

void check_journal_file(JournalStatus& status) {
    try {
        check_lock_holder(status);
        journal::refuse_removed_companions(status.file);
        const journal::AsOwner as_owner(journal::real_journal_path(status.file));
        status.facts = service::read_facts(status.file);
        check_pending_request(status);
        check_agent_progress(status);
        check_free_space(status);
        check_quarantine(status);
        check_read_only(status);
        check_write_lock(status);
        check_mounts_and_triggers(status);
        check_unsent_copies(status);
        check_failed_probation(status);
        check_oversized_rows(status);
    } catch (const Error& failure) {
        status.trouble = failure.what();
        // The agent's advice may be from before the tap's program made this file.
        std::error_code unreadable;
        const bool new_file = (failure.code() == "not_adopted" || failure.code() == "emptied") &&
                              std::filesystem::exists(status.file, unreadable);
        // The agent knows what it tried and why that failed, so its hint is better, except for
        // processes that its sandbox hides.
        const bool prefer_agent_hint = !new_file && status.exit_code == exit_needs_attention &&
                                       status.running && !status.running->hint.empty() &&
                                       failure.code() != "companion_removed" &&
                                       failure.code() != "mounted_alone";
        if (!prefer_agent_hint) {
            status.what_to_do = failure.hint();
        }
        status.exit_code = exit_needs_attention;
        if (!status.running) {
            status.state = failure.code();
        }
    }
    check_removed_journal(status);
}

/// Adds to the other findings. A mere suspicion doesn't change the exit code.
void check_sender(JournalStatus& status) {
    if (!status.facts) {
        return;
    }
    Check check;
    try {
        const auto facts = inspect_sender(Look(), status.file);
        check = evaluate_endpoint(facts);
        if (check.verdict != Verdict::fail && status.running) {
            check = evaluate_second_sender(facts);
        }
    } catch (const Error& failure) {
        check = {"", Verdict::warn, failure.what(), failure.hint(), ""};
    }
    if (check.verdict >= Verdict::warn) {
        add_trouble(status, check.measured, check.what_to_do);
    }
    if (check.verdict == Verdict::fail) {
        status.exit_code = exit_needs_attention;
    }
}

}  // namespace

JournalStatus inspect_journal(
    const std::string& file,
    const service::Settings& settings,
    const std::vector<service::AgentStatus>& agents
) {
    JournalStatus status;
    status.file = file;
    status.what_to_do = start_advice(file);
    apply_agent_status(status, agents);
    check_journal_file(status);
    check_spare_copy(status, settings.state_dir);
    check_sender(status);
    return status;
}

Group status_group(const service::Settings& settings, const std::string& file) {
    Group group;
    group.ids = {"status"};
    group.subject = file;
    group.limit = std::chrono::seconds(15);
    group.late = Verdict::warn;
    group.late_advice = "Run `tapline-agent doctor`; the SD card may be failing.";
    group.look = [settings, file](const Tell& tell) {
        const auto agents = service::living_agents(settings.status_file, process_environment());
        const JournalStatus status = inspect_journal(file, settings, agents);
        const auto verdict = status.exit_code == exit_needs_attention ? Verdict::fail : Verdict::ok;
        const auto text =
            status.trouble.empty() ? "the agent's state is " + status.state : status.trouble;
        tell({"status", verdict, text, status.what_to_do, ""});
    };
    return group;
}

}  // namespace tapline::doctor
