#include "central/cli/command_audit.hpp"

#include <algorithm>
#include <iostream>

#include "central/cli/audit_policy.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/ingest/decisions/decision_file.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

bool is_given(const Command& command, std::string_view name) {
    return !command.given_values(std::string(name)).empty();
}

std::string recorded_values(const Command& command, const AuditedCommand& policy) {
    std::vector<std::string> parts;
    for (const std::string& name : split_at(policy.recorded, ' ')) {
        if (is_given(command, name)) {
            const std::string label = name.substr(name.find_first_not_of('-'));
            parts.push_back(label + ": " + joined(command.given_values(name)));
        }
    }
    return joined(parts, "; ");
}

/// Returns the error, if any. The copy keeps the command from getting settings that were read
/// before it has written them.
std::optional<Error> try_recording(Context context, access::AuditEntry& entry) {
    try {
        context.kept_settings.reset();
        context.is_gated = false;
        pg::ConnectOptions options = context.connect_options();
        options.idle.reset();
        options.connect_timeout = std::chrono::seconds(2);
        pg::Session session(options);
        access::record_command(session, entry);
        return std::nullopt;
    } catch (const Error& error) {
        return error;
    }
}

constexpr std::string_view deciding_commands[] = {
    "pours void",
    "pours amend",
    "reconcile",
    "quarantine write-off",
    "devices revoke",
    "people remove",
    "erase",
    "kegs tap",
    "kegs correct",
    "kegs remove"};

/// If this fails, a running central writes the file within seconds. A copy of the bar's database
/// must not write the service's file.
void try_keeping_decisions(const Context& context) {
    try {
        const auto stored = context.stored_database();
        if (!stored || stored->url == context.database().url) {
            pg::Session session(context.connect_options());
            decisions::DecisionKeeper(context.settings().backup.directory).keep(session);
        }
    } catch (const std::exception& failure) {
        spdlog::debug("the file of decisions wasn't written: {}", failure.what());
    }
}

}  // namespace

void CommandAudit::begin(const Context& context, const Command& command) {
    const std::string path = command.info().path.substr(command.info().path.find(' ') + 1);
    may_decide_ = std::ranges::contains(deciding_commands, path);
    const auto policies = audited_commands();
    const auto policy = std::ranges::find(policies, path, &AuditedCommand::path);
    const auto has = [&command](std::string_view name) { return is_given(command, name); };
    if (policy == policies.end() || (!policy->only_with.empty() && !has(policy->only_with)) ||
        has("--dry-run") || has("--gates") || has("--check")) {
        return;
    }
    entry_ = {operator_name(), "", path, recorded_values(command, *policy), "begun"};
    std::ignore = try_recording(context, *entry_);
}

void CommandAudit::finish(const Context& context, const std::string& outcome) {
    if (may_decide_ && (outcome == "done" || outcome == "unfinished")) {
        try_keeping_decisions(context);
    }
    // A command that has failed without a database would only wait for it once more.
    if (!entry_ || (entry_->id == 0 && outcome != "done")) {
        return;
    }
    entry_->outcome = outcome;
    entry_->result = context.audit_result;
    const auto error = try_recording(context, *entry_);
    if (error &&
        (error->code() == "insufficient_privilege" || error->kind() == ErrorKind::unreachable)) {
        std::cerr << "note: the audit log lacks this, because "
                  << (error->kind() == ErrorKind::unreachable
                          ? "the database doesn't answer\n"
                          : "the role may not write tapline.page_event\n");
    }
}

}  // namespace tapline::cli
