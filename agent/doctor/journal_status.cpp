#include "agent/doctor/journal_status.hpp"

#include <chrono>
#include <filesystem>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/agent_problems.hpp"
#include "agent/doctor/journal_mode.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/doctor/problems.hpp"
#include "agent/doctor/removed.hpp"
#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/living.hpp"
#include "agent/service/systemd_unit.hpp"
#include "agent/sync/link/transport.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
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

void add_check(JournalStatus& status, std::optional<Check> check) {
    if (check) {
        check->subject = status.file;
        status.checks.push_back(std::move(*check));
    }
}

/// Without a `remedy`, that of the catalogue applies.
void add_failure(
    JournalStatus& status, const char* code, std::string text, std::string_view remedy = {}
) {
    const auto advice = remedy.empty() ? problem_remedy(code) : std::string(remedy);
    add_check(status, fail_if(true, code, std::move(text), advice));
}

void check_running_agent(JournalStatus& status, const service::ServedBy& agent) {
    const auto& journal = agent.journal;
    if (journal.state == sync::SyncState::held &&
        (journal.pending_approval || journal.error_code == "pending")) {
        add_check(status, pending_approval(agent.name));
    }
    if (!agent.renewal_error.empty()) {
        auto check = fail_if(
            true,
            "certificate_renewal",
            "the certificate can't be renewed: " + agent.renewal_error,
            agent.renewal_hint.empty() ? problem_remedy("certificate_renewal") : agent.renewal_hint
        );
        if (journal.state != sync::SyncState::away) {
            check.code = "renewal_refused";
        }
        add_check(status, check);
    }
    add_check(status, check_clock_offset(journal.clock_ahead_ms));
    add_check(status, check_sync_state(journal));
}

/// Shorter delays are normal on a busy evening.
constexpr std::chrono::seconds slow_answer_threshold{5};

void check_pending_request(JournalStatus& status) {
    const auto asked = status.running ? status.running->asked_at : std::nullopt;
    const auto since = asked ? system_clock().now_utc() - *asked : UtcTime::duration(0);
    if (status.running && status.running->state == sync::SyncState::held) {
        status.note = sync::what_to_do(sync::SyncState::held);
    } else if (since >= slow_answer_threshold) {
        status.note = fmt::format(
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
    // On a slow link, one batch may be under way for minutes.
    const bool in_flight = active && status.running->asked_at &&
                           system_clock().now_utc() - *status.running->asked_at <
                               sync::max_transfer_time + stall_threshold;
    if (active && !in_flight && status.facts->depth > 0 && oldest && *oldest < then &&
        status.reported_at < then) {
        add_failure(
            status,
            "agent_stalled",
            fmt::format(
                "pours are waiting, and the agent has done nothing since {}", status.reported_at
            )
        );
    }
}

/// An agent may write its status to a file that we don't know.
void check_stopped_agent(const Look& look, JournalStatus& status) {
    const auto lock = journal::JournalPaths(journal::real_journal_path(status.file)).lock();

    struct stat lock_file {};

    const auto pid = Look().number(lock);
    if (!pid || ::stat(lock.c_str(), &lock_file) != 0 || !look.has_open(*pid, lock_file)) {
        add_failure(status, "status", "the agent isn't running", start_advice(status.file));
        return;
    }
    status.state = "in_use";
    status.note = fmt::format(
        "process {} has the journal, but its status wasn't found: give the same --status-file "
        "as for `run`",
        *pid
    );
    add_check(
        status,
        Check{
            "agent_state",
            Verdict::unknown,
            "an agent has this journal, but its status can't be read"}
    );
}

/// Somebody removed the journal, and the tap's program hasn't noticed.
void check_removed_journal(const Look& look, JournalStatus& status) {
    std::error_code unreadable;
    const auto file = std::filesystem::weakly_canonical(status.file, unreadable);
    if (unreadable) {
        return;
    }
    if (const auto removed = find_removed(look, file)) {
        add_failure(
            status,
            "journal_swapped",
            fmt::format(
                "{} was removed, and {} still pours into the old file",
                file.string(),
                look.process(removed->pid)
            ),
            swapped_advice(removed)
        );
    }
}

/// The tap's pours fail meanwhile, and nothing else reports it.
void check_blocked_tap(JournalStatus& status) {
    if (status.running && !status.running->locked_by.empty()) {
        add_failure(
            status,
            "tap_can_pour",
            fmt::format(
                "the tap can't pour: {} has a write transaction open", status.running->locked_by
            ),
            journal::open_write_advice
        );
    }
    if (!status.facts->trigger_against_pours.empty()) {
        add_failure(
            status,
            "pour_trigger",
            fmt::format(
                "the trigger {} deletes or changes pours; the journal refuses that, so the tap's "
                "pours fail",
                printable(status.facts->trigger_against_pours)
            )
        );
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
    add_failure(
        status,
        "unsent_copy",
        "unsent pours of a removed journal are in " + copies.front().string(),
        journal::unsent_copy_advice(copies.front())
    );
}

/// Any other failed order leaves a working journal, and central's rollout reports it.
void check_failed_probation(JournalStatus& status) {
    const auto& attempt = status.facts->attempt;
    if (attempt.is(wire::AttemptState::failed) && !attempt.unproven.empty() &&
        attempt.unproven == status.facts->user_revision) {
        add_failure(
            status,
            "revision_not_reverted",
            fmt::format(
                "the tap may be unable to pour: the revision {} failed and hasn't been reverted",
                printable(attempt.unproven)
            )
        );
    }
}

void check_oversized_rows(JournalStatus& status) {
    const auto& rows = status.facts->oversized;
    if (rows.count == 0) {
        return;
    }
    add_failure(
        status,
        "oversized_pours",
        fmt::format(
            "{} values that were too large to send; they are saved in {}{}",
            counted(rows.count, "pour has", "pours have"),
            rows.directory.string(),
            rows.full ? ", which is full, so further ones are lost when their pours are pruned" : ""
        )
    );
}

/// The agent knows what it tried and why that failed, so its hint is better. The exceptions are a
/// file that the tap's program has made since, and processes that the agent's sandbox hides.
std::string unreadable_advice(const JournalStatus& status, const Error& failure) {
    std::error_code unreadable;
    const bool new_file = (failure.code() == "not_adopted" || failure.code() == "emptied") &&
                          std::filesystem::exists(status.file, unreadable);
    const bool hidden = failure.code() == "companion_removed" || failure.code() == "mounted_alone";
    const bool agent_knows = status.running && !status.running->hint.empty() &&
                             sync::exit_code_of(status.running->state) == exit_needs_attention;
    return agent_knows && !new_file && !hidden ? status.running->hint : failure.hint();
}

void check_journal_file(const Look& look, JournalStatus& status) {
    journal::refuse_removed_companions(status.file);
    {
        const journal::AsOwner as_owner(journal::real_journal_path(status.file));
        status.facts = service::read_facts(status.file);
        add_check(status, check_unsent_copy(status.file));
    }
    const auto days = status.running ? status.running->days_left : std::nullopt;
    status.room = sync::room_of(status.facts->free_bytes, days, sync::Room::ample);
    check_pending_request(status);
    check_blocked_tap(status);
    if (const auto& problem = status.facts->source_problem) {
        add_failure(status, problem->code, problem->what, problem->advice);
    }
    add_check(status, check_journal_mode(look, status));
    check_agent_progress(status);
    check_failed_probation(status);
    check_oversized_rows(status);
    add_check(status, check_quarantine(status.running, status.facts->quarantine_marks));
    if (!status.running) {
        check_stopped_agent(look, status);
    }
}

}  // namespace

JournalStatus inspect_journal(
    const Look& look,
    const std::string& file,
    const service::Settings& settings,
    const std::vector<service::AgentStatus>& agents
) {
    JournalStatus status;
    status.file = file;
    const auto served = service::served_by(agents, file);
    if (served) {
        status.running = served->journal;
        status.state = sync::name_of(served->journal.state);
        status.reported_at = served->written_at;
    }
    // Pours that could still be lost come first.
    check_removed_journal(look, status);
    check_spare_copy(status, settings.state_dir);
    try {
        check_journal_file(look, status);
    } catch (const Error& failure) {
        add_failure(status, "journal_adopted", failure.what(), unreadable_advice(status, failure));
        if (!served) {
            status.state = failure.code();
        }
    }
    if (served) {
        check_running_agent(status, *served);
    }
    return status;
}

Group status_group(const Look& look, const service::Settings& settings, const std::string& file) {
    Group group;
    group.ids = {"agent_state", "quarantined"};
    group.keeps_other_ids = true;
    group.subject = file;
    group.limit = std::chrono::seconds(15);
    group.look = [look, settings, file](const Tell& tell) {
        const auto agents = service::living_agents(settings.status_file, process_environment());
        const auto status = inspect_journal(look, file, settings, agents);
        for (const auto& check : status.checks) {
            tell(check);
        }
        // Of two checks with one id, the first counts.
        tell({"agent_state", status.running ? Verdict::ok : Verdict::skip, status.state});
    };
    return group;
}

}  // namespace tapline::doctor
