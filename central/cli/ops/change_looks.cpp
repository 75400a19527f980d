// change approve, reject, abandon, status, list, report.
#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/alerts/monitor.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/pause.hpp"
#include "central/ops/change/report.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/status_text.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

struct LookOptions {
    ChangeOptions common;
    std::string role;
    std::string reason;
    bool html = false;
};

change::SyncResult sync_for_reading(const Context& context, const LookOptions& options) {
    change::SyncResult result = change::sync_records(
        [&context] { return context.connect_options(); }, options.common.changes(context)
    );
    std::cerr << change::sync_warnings(result);
    return result;
}

/// The gate would say so only at night.
std::string too_few_people(const Context& context, const change::Change& found) {
    const auto wanted = static_cast<std::size_t>(context.settings().change.people);
    return found.state != change::State::approved || found.persons() >= wanted
               ? ""
               : fmt::format(
                     "the change needs {} people in its roles, but has only {}. Another "
                     "person must first run `change approve {} --as ROLE`\n",
                     wanted,
                     found.persons(),
                     found.id
                 );
}

void approve_change(const Context& context, const LookOptions& options) {
    const auto lock = options.common.lock(context, "approve");
    change::Record record = options.common.record(context);
    change::Change found = change::fold(record);
    const change::Author me = change::change_author(context.settings().change);
    change::check_approval(found, options.role, me.who, context.settings().change);
    std::cerr << change::review_text(record, found);
    change::approve(record, found, options.role);
    found = change::fold(record);
    const auto missing = found.missing_roles();
    print(
        context,
        {{"change", found.id}, {"as", options.role}, {"who", me.who}, {"missing", missing}},
        fmt::format(
            "{} approved {} as {}; {}\n",
            me.who,
            found.id,
            options.role,
            missing.empty() ? "all roles are filled" : "missing: " + joined(missing)
        ) + too_few_people(context, found)
    );
}

void reject_change(const Context& context, const LookOptions& options) {
    const auto lock = options.common.lock(context, "reject");
    change::Record record = options.common.record(context);
    pg::Session session(context.connect_options());
    change::reject(session, record, options.reason);
    print(
        context,
        {{"change", record.id()}, {"state", "abandoned"}, {"rejected", true}},
        fmt::format(
            "{} is rejected and can't run; `change status` shows your comment\n", record.id()
        )
    );
}

void abandon(const Context& context, const LookOptions& options) {
    const auto lock = options.common.lock(context, "abandon");
    change::Record record = options.common.record(context, change::Record::Trust::any);
    const change::Change found = change::fold(record);
    const bool is_split = found.state == change::State::split;
    if (!is_split) {
        change::require_waiting(found);
    }
    record.add(change::EventKind::abandoned, {{"reason", printable(options.reason)}});
    if (!is_split) {
        change::announce(context.connect_options(), record);
    }
    print(
        context,
        {{"change", found.id}, {"state", "abandoned"}},
        fmt::format(
            "{} is abandoned; {}\n",
            found.id,
            is_split ? "its remaining steps need new approvals" : "none of its steps ran"
        )
    );
}

void remind(const Context& context, const LookOptions& options) {
    // This comes first, because it must work with wrong settings and without the database.
    alerts::Monitor(context.alert_settings()).announce_if_stopped();
    const std::string directory = options.common.changes(context);
    change::sync_records([&context] { return context.connect_options(); }, directory);
    // Every central has this timer, and it must not fail because a command is at work.
    const bool busy = change::Lock::is_held(directory) || change::Lock::holder(directory);
    if (busy || (options.common.id.empty() && change::list_changes(directory).empty())) {
        return;
    }
    const auto lock = options.common.lock(context, "remind");
    change::Record record = options.common.record(context);
    change::send_due_reminder(context.settings().change, record);
    change::remind_of_pause(
        [&context] { return context.connect_options(); }, context.settings().change, record
    );
}

void status(Context& context, const LookOptions& options) {
    sync_for_reading(context, options);
    const std::string directory = options.common.changes(context);
    const change::Record record = options.common.record(context, change::Record::Trust::any);
    const change::ChangeStatus standing = change::describe_status(
        [&context] { return context.connect_options(); },
        directory,
        context.settings().backup.directory,
        record
    );
    print(
        context,
        standing.json,
        standing.text + too_few_people(context, change::fold(record)) +
            (standing.attention ? change::contacts_text(context.settings().change) : "")
    );
    context.exit_code = standing.attention ? 1 : 0;
}

void print_changes(const Context& context, const LookOptions& options) {
    sync_for_reading(context, options);
    const std::string directory = options.common.changes(context);
    Json json = Json::array();
    const TextTable table({{.gap = 2}, {.width = 10}, {.gap = 2}, {}});
    std::string text;
    for (const std::string& id : change::list_changes(directory)) {
        const change::Record record(directory, id, {}, change::Record::Trust::any);
        const change::Change found = change::fold(record);
        if (!found.plan) {
            json.push_back({{"change", id}, {"state", "damaged"}});
            text += fmt::format("{}  damaged: run `tapline-central audit verify`\n", id);
            continue;
        }
        const bool at_work = change::Lock::is_at_work(directory, id);
        const bool turned = found.is_rolling_back();
        std::string_view remark;
        if (turned) {
            remark = at_work ? " (it is being rolled back)"
                             : " (the rollback was interrupted: see `change status`)";
        } else if (!at_work && found.is_running()) {
            remark = " (the run was interrupted: see `change status`)";
        } else if (found.is_stopped_by_rehearsal()) {
            remark = " (the rehearsal failed: see `change status`)";
        } else if (found.rejection) {
            remark = " (rejected: see `change status`)";
        } else if (found.interrupted) {
            remark = " (its rollback is unfinished: see `change status`)";
        }
        json.push_back(
            {{"change", id},
             {"state", change::to_string(found.state)},
             {"taken_back_now", turned && at_work},
             {"title", found.planned().title},
             {"database", found.planned().database},
             {"planned_at", record.events().front().at}}
        );
        text += table.row(
            id,
            turned && at_work ? "recovering" : change::to_string(found.state),
            record.events().front().at.substr(0, 10),
            fmt::format("{}: {}{}", found.planned().database, found.planned().title, remark)
        );
    }
    print(context, {{"changes", json}}, text.empty() ? "no changes\n" : text);
}

void report_change(const Context& context, const LookOptions& options) {
    sync_for_reading(context, options);
    const change::Record record = options.common.record(context);
    const change::Change found = change::fold(record);
    const bool busy = change::Lock::is_at_work(options.common.changes(context), record.id());
    const bool turned = found.is_rolling_back();
    const bool cut = !busy && (turned || found.is_running());
    const std::string next = busy && turned
                                 ? "wait: it is being rolled back"
                                 : change::next_among(options.common.changes(context), found, cut);
    std::string text = change::report_markdown(found, record.events(), cut, next, busy && turned) +
                       change::review_sections(record, found);
    if (options.html) {
        text = change::report_html(found.id + ": " + found.planned().title, text);
    }
    print(context, {{"change", record.id()}, {"events", record.events()}}, text);
}

void audit(Context& context, const LookOptions& options) {
    const change::SyncResult synced = sync_for_reading(context, options);
    if (synced.fetched_lines > 0) {
        std::cerr << fmt::format(
            "fetched {} that this machine lacked\n", counted(synced.fetched_lines, "event")
        );
    }
    const std::string directory = options.common.changes(context);
    Json json = Json::array();
    std::string text;
    const auto all = change::list_changes(directory);
    if (all.empty() && synced.diverged.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_record",
            fmt::format("no change is recorded in {}: there is nothing to verify", directory),
            "if you expected changes, their records are missing or in another directory. Name that "
            "directory with --changes DIR"
        );
    }
    std::vector<change::Broken> findings = change::verify(directory);
    for (const std::string& id : synced.diverged) {
        findings.push_back({id, "events", 0, "differs from the shared record"});
    }
    for (const change::Broken& one : findings) {
        json.push_back(
            {{"change", one.change}, {"file", one.file}, {"line", one.line}, {"what", one.what}}
        );
        text += fmt::format(
            "{}/{}{}: {}\n",
            one.change,
            one.file,
            one.line > 0 ? fmt::format(" line {}", one.line) : "",
            one.what
        );
    }
    context.exit_code = json.empty() ? 0 : 1;
    print(
        context,
        {{"changes", all.size()}, {"findings", json}},
        text.empty() ? fmt::format("{}, all records are unaltered\n", counted(all.size(), "change"))
                     : text
    );
}

}  // namespace

void add_change_looks(Command& family, Context& context) {
    const auto options = std::make_shared<LookOptions>();
    const auto add = [&](const char* name, const char* help, auto run) {
        Command* verb = add_verb(family, context, name, help);
        options->common.add_to(*verb, verb->name() != "list");
        verb->callback([&context, options, run] { run(context, *options); });
        return verb;
    };
    add("approve",
        "approve a change as reviewer, operator or incident owner; your name is recorded",
        approve_change)
        ->add_option("--as", options->role, "reviewer, operator, incident-owner")
        ->required()
        ->one_of({"reviewer", "operator", "incident-owner"});
    add("reject", "reject a change that hasn't started, so that it can't run", reject_change)
        ->add_option("--comment", options->reason, "what the author should change")
        ->required();
    add("abandon", "cancel a change that hasn't started", abandon)
        ->add_option("--reason", options->reason, "the reason to record")
        ->type_name("WHY")
        ->required();
    add("remind",
        "send a notice if the change's window opens within a day; for a key conversion, also a "
        "week ahead; while settling is paused; and if central has stopped",
        remind);
    add("status", "show a change's state and what to do next", status);
    add("list", "list all changes", print_changes);
    add("report", "print the full history of a change as Markdown", report_change)
        ->add_flag("--html", options->html, "print one self-contained HTML page");
}

void add_audit_verbs(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "audit", "check that the change records are unaltered; the audit log is `people log`"
    );
    family->require_subcommand();
    const auto options = std::make_shared<LookOptions>();
    Command* verb = add_verb(
        *family, context, "verify", "verify every line, file and hash link of every change"
    );
    options->common.add_to(*verb, false);
    verb->callback([&context, options] { audit(context, *options); });
}

}  // namespace tapline::cli
