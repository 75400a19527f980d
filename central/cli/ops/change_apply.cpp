#include "central/cli/ops/change_apply.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_plan.hpp"
#include "central/cli/ops/change_run.hpp"
#include "central/cli/support/pending_journals.hpp"
#include "central/ops/change/apply.hpp"
#include "common/error.hpp"

namespace tapline::cli {

namespace {

struct ApplyReport {
    const char* outcome = "";
    int exit_code = 0;
    std::string text;
};

std::string approvals_text(const change::ApplyResult& result, const change::Settings& settings) {
    const std::string& id = result.change.id;
    const std::vector<std::string> missing = result.change.missing_roles();
    std::string text =
        fmt::format("\n{}\n{} is rehearsed and needs approval:\n", result.summary, id);
    if (missing.empty() || settings.one_person) {
        text += change::gates_text(result.failed_gates);  // too few people hold the roles
    } else {
        for (const std::string& role : missing) {
            text += fmt::format("  tapline-central change approve {} --as {}\n", id, role);
        }
    }
    return text + "then repeat this command\n";
}

std::string advice_after_failure(const change::Change& failed) {
    if (change::is_over(failed.state)) {
        return "tapline-central change status " + failed.id;
    }
    return fmt::format(
        "`tapline-central {}` rolls it back. You can also fix the cause, or correct and commit the "
        "statement that failed, and repeat this command{}",
        change::is_undone_by_deploy(failed) ? "deploy --undo" : "change undo",
        failed.failure.code == change::FailureCode::post_checks
            ? " (--despite 'STATEMENT' skips a failing smoke check)"
            : ""
    );
}

ApplyReport describe_result(const change::ApplyResult& result, const change::ChangeContext& site) {
    const change::Change& found = result.change;
    // Earlier steps of a deployment may have changed something.
    const std::string unchanged =
        found.state >= change::State::running && found.state != change::State::abandoned
            ? found.id + " stays as it was"
        : found.planned().by_deploy ? found.id + " has changed nothing"
                                    : "nothing was changed";
    switch (result.outcome) {
        case change::ApplyOutcome::closed:
            break;
        case change::ApplyOutcome::split:
            return {"split", 0, found.id + " is approved as a whole, and now runs step by step\n"};
        case change::ApplyOutcome::gate_failed:
            return {
                "gate_failed",
                3,
                fmt::format(
                    "{}{} can't run yet; {}. Fix this and repeat the command\n",
                    change::gates_text(result.failed_gates),
                    found.id,
                    unchanged
                )};
        case change::ApplyOutcome::rehearsal_failed:
            return {
                "rehearsal_failed",
                1,
                fmt::format(
                    "the rehearsal of {} FAILED: {}\n{}; fix the revision or the "
                    "data, and repeat this command\n",
                    found.id,
                    found.rehearsal_failure,
                    unchanged
                )};
        case change::ApplyOutcome::needs_approval:
            return {"needs_approval", 3, approvals_text(result, site.settings)};
        case change::ApplyOutcome::run_failed:
            return {"run_failed", 5, run_result_text(found, site, advice_after_failure(found))};
    }
    return {"closed", 0, run_result_text(found, site, "")};
}

/// Repeating the command is always right, also if it was killed just after it closed the change.
void run_apply(Context& context, const ApplyOptions& options) {
    try {
        std::ignore = apply_and_report(context, options);
    } catch (const Error& error) {
        if (error.code() != "nothing_to_do") {
            throw;
        }
        print(
            context,
            {{"change", nullptr}, {"outcome", "nothing_to_do"}},
            fmt::format(
                "nothing to do: {}{}\n",
                error.what(),
                options.plan.files.empty()
                    ? ". Only tapline's were looked at; --dir names revisions of your own"
                    : ""
            )
        );
    }
    note_pending_journals(context, options.plan.files);
}

}  // namespace

change::ApplyResult apply_and_report(
    Context& context, const ApplyOptions& options, const std::function<void()>& on_confirmed
) {
    change::ChangeContext site = options.common.site(context);
    site.settings.directory = options.common.changes(context);
    change::ApplyRequest request;
    request.plan = options.plan;
    request.run = options.run.read();
    request.command = "apply";
    request.on_lock_lost = [&context](const Error& error) { exit_without_lock(context, error); };
    request.stages = site.run.reporter;
    request.confirm = [&](const change::Change& planned, const std::string& summary) {
        check_run_options(planned, request.run);
        // The prompt goes to stderr, and nobody may be asked without seeing this.
        std::cerr << '\n' << summary << '\n';
        confirm_run(planned, request.run, site.connect, options.common.confirm);
        on_confirmed();
    };
    change::ApplyResult result = change::apply_change(site, request);
    const change::Change& found = result.change;
    const ApplyReport report = describe_result(result, site);
    const bool failed_on_copy = result.outcome == change::ApplyOutcome::rehearsal_failed;
    context.exit_code = report.exit_code;
    if (context.json && report.exit_code != 0) {
        std::cerr << report.text;
    }
    print(
        context,
        {{"change", found.id},
         {"state", change::to_string(found.state)},
         {"outcome", report.outcome},
         {"gates", change::gates_json(result.failed_gates)},
         {"missing_roles", found.missing_roles()},
         {"failure", failed_on_copy ? found.rehearsal_failure : found.failure.message},
         {"backup", found.backup},
         {"backup_unverified", found.backup_unverified},
         {"settling_paused", settling_paused_json(site.connect)},
         {"record", (std::filesystem::path(site.settings.directory) / found.id).string()}},
        report.text
    );
    return result;
}

void ApplyOptions::add_to(Command& verb) {
    common.add_to(verb, false);
    run.add_to(verb);
    BackupOptions& backups = common.backups;
    verb.add_option("--backups", backups.directory, "the backup directory")->type_name("DIR");
    verb.add_option(
            "--scratch-url",
            backups.scratch_url,
            "another server on which to verify backups and rehearse"
    )
        ->type_name("URL");
    add_confirm_option(verb, common.confirm);
}

void add_change_apply(Command& family, Context& context) {
    const auto options = std::make_shared<ApplyOptions>();
    options->plan.target.clear();  // An open change keeps its target unless --to is given.
    Command* verb = add_verb(
        family, context, "apply", "plan, back up, rehearse, confirm, run and verify a change"
    );
    add_plan_options(*verb, options->plan);
    options->add_to(*verb);
    verb->footer(
        {.examples =
             {"tapline-central change apply --dir migrations",
              "tapline-central change apply --dir migrations --confirm bar-PROD-OK"},
         .notes = "Repeat the command to continue after approvals, a failure or an interruption."}
    );
    verb->callback([&context, options] { run_apply(context, *options); });
}

}  // namespace tapline::cli
