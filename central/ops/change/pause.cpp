#include "central/ops/change/pause.hpp"

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/plan/author.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::change {

namespace {

constexpr const char* pause_advice =
    "`change apply` resumes the change, and `change undo` rolls it back";

std::optional<hold::Summary> active_hold(pg::Session& session) {
    const auto open =
        level::has(session, level::Feature::holds) ? hold::peek(session) : std::nullopt;
    return open && (open->paused || !open->overdue) ? open : std::nullopt;
}

std::string frozen_role_text(const hold::Hold& open) {
    if (open.frozen_role.empty()) {
        return {};
    }
    if (open.deadline.empty()) {
        return open.frozen_role + " is read-only until the pause ends\n";
    }
    return fmt::format(
        "{} is read-only until {}; if `serve` has a restricted role, run `hold status` then to "
        "release it\n",
        open.frozen_role,
        open.deadline
    );
}

/// The record may be out of reach, and that must not keep a bar from charging.
void record_override(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const std::string& id,
    const std::string& reason
) {
    constexpr std::string_view note = "the override is recorded only in tapline.hold";
    const auto options = [&connect] { return connect; };
    sync_records(options, settings.directory);
    if (std::error_code ignored; !std::filesystem::exists(settings.directory, ignored)) {
        report_lines(fmt::format("{}: there is no record in {}\n", note, settings.directory));
        return;
    }
    try {
        const SharedLock lock(
            {.connect = options,
             .directory = settings.directory,
             .verb = "",
             .who = change_author(settings).who,
             .allow_unshared = true}
        );
        pg::Session session(connect);
        Record record(settings.directory, id, change_author(settings), Record::Trust::any);
        require_planned_database(session, fold(record).planned());
        record.add(EventKind::overridden, {{"reason", reason}});
        notify(settings, record, "overridden", reason);
    } catch (const Error& error) {
        report_lines(fmt::format("{}: {}\n", note, strip_error_detail(error.what())));
    }
}

/// Each central's timer fires every 5 minutes, and a reminder goes out every 15. The central that
/// sent the last one sends the next, and another takes over once it has missed its turn.
bool was_just_reminded(const Record& record, const std::string& me) {
    const Event& last = record.events().back();
    const std::chrono::minutes pause(last.who == me ? 13 : 20);
    return last.kind() == EventKind::notice && last.data.value("about", "") == "paused" &&
           last.at > format_utc(system_clock().now_utc() - pause);
}

}  // namespace

std::optional<bool> is_settling_paused(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        const auto open = active_hold(session);
        return open && open->paused;
    } catch (const Error&) {
        return std::nullopt;
    }
}

std::string settling_text(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        const auto open =
            level::has(session, level::Feature::holds) ? hold::current(session) : std::nullopt;
        if (!open) {
            return "taps are served again\n";
        }
        if (!open->paused) {
            return fmt::format(
                "taps are still on hold ({}) until {}\n{}",
                open->reason,
                open->ends_at,
                frozen_role_text(*open)
            );
        }
        return fmt::format(
            "settling is PAUSED, because {} may have left prices or balances half migrated. Taps "
            "keep their pours, which are charged once you resume or undo the change\n{}",
            open->reason,
            frozen_role_text(*open)
        );
    } catch (const Error&) {
        return "taps may still be on hold: the database couldn't be asked. Check with `hold "
               "status`\n";
    }
}

void remind_of_pause(const Connect& connect, const Settings& settings, Record& record) {
    const Change change = fold(record);
    if (change.state < State::running || is_over(change.state)) {
        return;
    }
    pg::Session session(connect());
    const std::string warning =
        level::has(session, level::Feature::holds) ? hold::enforce_deadline(session) : "";
    if (!warning.empty()) {
        report_lines(warning + '\n');
    }
    const auto open = active_hold(session);
    if (open && open->paused && open->owner.change_id == change.id) {
        report_lines(fmt::format("{} keeps settling paused: {}\n", change.id, pause_advice));
        if (!warning.empty() || !was_just_reminded(record, change_author(settings).who)) {
            notify(settings, record, "paused", warning);
        }
    }
}

hold::Hold close_hold(
    const pg::ConnectOptions& connect, const Settings& settings, const CloseRequest& request
) {
    pg::Session session(connect);
    const auto open = active_hold(session);
    if (open && !request.despite_change) {
        refuse_hold_of_running_change(session);
    }
    const bool has_reason = request.reason.find_first_not_of(' ') != std::string::npos;
    // A running change has the record to itself, and notes there that it has lost its hold.
    if (open && open->paused && open->owner.change_id && !DatabaseLock::is_held(session)) {
        if (!request.despite_change || !has_reason) {
            throw Error(
                ErrorKind::refused,
                "settling_paused",
                open->reason + " is unfinished, so prices or balances may be half migrated",
                fmt::format(
                    "{}. To charge pours from the data as it is, run `hold close --despite-change "
                    "--reason WHY`",
                    pause_advice
                )
            );
        }
        record_override(connect, settings, *open->owner.change_id, request.reason);
    }
    return hold::close(session, revision::who() + (has_reason ? ": " + request.reason : ""));
}

}  // namespace tapline::change
