// hold: central takes no pours for a while.
#include "central/ingest/hold/hold.hpp"

#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/fleet_text.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/ops/change/pause.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

struct HoldOptions {
    std::string reason;
    std::string length = "30m";
    std::string spread;
    std::string freeze_role;
    bool yes = false;
    bool despite_space = false;
};

Json hold_json(const hold::Hold& one) {
    return {
        {"id", one.id},
        {"reason", one.reason},
        {"opened_by", one.opened_by},
        {"opened_at", one.opened_at},
        {"ends_at", one.ends_at},
        {"left_s", one.left_seconds},
        {"paused", one.paused},
        {"deadline", one.deadline.empty() ? Json(nullptr) : Json(one.deadline)},
        {"drained", one.drained},
        {"frozen_role", one.frozen_role.empty() ? Json(nullptr) : Json(one.frozen_role)}};
}

std::string hold_text(const hold::Hold& one) {
    const std::string end =
        one.paused
            ? "settling is paused until the change is finished or undone (see `change status`)"
            : "ends at " + one.ends_at;
    std::string text = fmt::format(
        "on hold by {} since {}: {}\n{}; {}\n",
        one.opened_by,
        one.opened_at,
        one.reason,
        end,
        one.drained ? "drained: settling has stopped" : "not drained yet"
    );
    if (!one.frozen_role.empty()) {
        text += fmt::format(
            "{} is read-only in this database; a session that sets READ WRITE explicitly can still "
            "write\n",
            one.frozen_role
        );
    }
    return text;
}

std::string keepers_text(const std::vector<hold::Keeper>& keepers) {
    std::string text;
    for (const hold::Keeper& one : keepers) {
        text += fmt::format(
            "  {}  {}, {} on the device, disk space {}\n",
            one.controller,
            one.is_away() ? "away"
            : one.told    ? "notified"
                          : "not notified yet",
            counted(one.depth, "pour waits", "pours wait"),
            one.buffer_seconds ? "for " + span_text(*one.buffer_seconds) : "unknown"
        );
    }
    return text;
}

/// Shown before anything is done; true: go on.
bool may_freeze(Context& context, pg::Session& session, const HoldOptions& options) {
    const hold::Freeze freeze = hold::plan_freeze(session, options.freeze_role);
    if (options.yes) {
        return true;
    }
    std::string text;
    for (const std::string& each : freeze.statements) {
        text += each + "\n";
    }
    print(
        context,
        {{"would", freeze.statements}, {"sessions", freeze.sessions}},
        text + "nothing was done; run it again with --yes\n"
    );
    context.exit_code = 3;
    return false;
}

void run_open(Context& context, const HoldOptions& options) {
    hold::OpenOptions open;
    open.reason = printable(options.reason);
    open.length = read_duration(options.length, std::chrono::seconds(10), hold::longest);
    if (!options.spread.empty()) {
        open.spread = read_duration(options.spread, std::chrono::seconds(0), hold::longest_spread);
    }
    open.freeze_role = options.freeze_role;
    open.despite_space = options.despite_space;
    open.who = revision::who();
    if (open.reason.find_first_not_of(' ') == std::string::npos) {
        throw Error(
            ErrorKind::usage,
            "reason",
            "--reason is empty",
            "give a reason, which other operators will see"
        );
    }
    pg::Session session(context.connect_options());
    access::require_installed(session);
    if (!open.freeze_role.empty() && !may_freeze(context, session, options)) {
        return;
    }
    const hold::Hold made = hold::open(session, open);
    const auto keepers = hold::keepers(session);
    print(
        context,
        {{"hold", hold_json(made)}, {"journals", keepers_json(keepers)}},
        hold_text(made) + keepers_text(keepers)
    );
}

void run_status(Context& context) {
    pg::Session session(context.connect_options());
    access::require_installed(session);
    const std::optional<hold::Hold> open = hold::current(session);
    const auto keepers = hold::keepers(session);
    print(
        context,
        {{"hold", open ? hold_json(*open) : Json(nullptr)}, {"journals", keepers_json(keepers)}},
        open ? hold_text(*open) + keepers_text(keepers) : "no hold is open\n"
    );
    context.exit_code = open ? 1 : 0;
}

void run_close(Context& context, change::CloseRequest request) {
    request.reason = printable(request.reason);
    pg::Session session(context.connect_options());
    access::require_installed(session);
    const hold::Hold closed =
        change::close_hold(context.connect_options(), context.settings().change, request);
    print(
        context,
        {{"closed", hold_json(closed)}},
        fmt::format("the hold that began at {} is over\n", closed.opened_at)
    );
}

void add_open(Command& family, Context& context) {
    const auto options = std::make_shared<HoldOptions>();
    Command* verb = add_verb(family, context, "open", "stop accepting pours");
    verb->add_option("--reason", options->reason, "shown to operators and technicians")
        ->type_name("WHY")
        ->required();
    verb->add_option("--for", options->length, "time until the hold ends by itself: 90s, 30m, 2h")
        ->duration();
    verb->add_option(
            "--spread",
            options->spread,
            "period over which journals resume afterwards; the default depends on their number"
    )
        ->duration();
    verb->add_option(
        "--freeze-role", options->freeze_role, "make this role read-only here and end its sessions"
    );
    verb->add_flag("--yes", options->yes, "freeze the role without a preview");
    verb->add_flag(
        "--despite-space",
        options->despite_space,
        "proceed even if a controller may run out of disk space"
    );
    verb->footer(
        {.examples = {"tapline-central hold open --reason 'contract step' --for 20m"},
         .notes = "The command returns once settling has stopped. Taps keep pouring; their pours "
                  "wait on the controllers."}
    );
    verb->callback([&context, options] { run_open(context, *options); });
}

}  // namespace

void add_hold_verbs(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("hold", "pause the intake of pours; taps keep them meanwhile");
    family->require_subcommand();
    add_open(*family, context);
    Command* status =
        add_verb(*family, context, "status", "show the current hold; exit 1 if there is one");
    status->callback([&context] { run_status(context); });
    Command* close = add_verb(*family, context, "close", "resume accepting pours");
    const auto request = std::make_shared<change::CloseRequest>();
    close->add_flag(
        "--despite-change",
        request->despite_change,
        "close even if a change is running or has paused settling"
    );
    close->add_option("--reason", request->reason, "for the record; required to override a pause")
        ->type_name("WHY");
    close->callback([&context, request] { run_close(context, *request); });
}

}  // namespace tapline::cli
