// change plan: what would run, on what, and what stands in its way; nothing is changed.
#include "central/cli/ops/change_plan.hpp"

#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/change/gates.hpp"
#include "central/ops/change/planning.hpp"
#include "central/ops/change/rehearse.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/stages.hpp"
#include "central/ops/change/status_text.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

struct PlanOptions : change::PlanRequest {
    ChangeOptions common;
};

std::string plan_text(
    const std::string& id, const change::Plan& plan, std::string text, bool lacks_backup
) {
    if (const change::Gate files = change::files_gate(plan.files); !files.open) {
        text += "this gate would stop the run:\n" + change::gates_text({files});
    }
    if (!plan.blockers.empty()) {
        text += fmt::format(
            "the change is blocked by {}: see `devices compat`\n",
            counted(plan.blockers.size(), "journal")
        );
    }
    std::string next = "tapline-central change rehearse " + id;
    if (lacks_backup) {
        text +=
            "the rehearsal needs a backup at the database's current revision, and there is none\n";
        next = "tapline-central backup take && " + next;
    }
    return text + fmt::format(
                      "{}{} is planned: {}, digest {}\nnext: {}\n",
                      change::window_text(plan),
                      id,
                      counted(plan.steps.size(), "step"),
                      plan.digest.substr(0, 12),
                      change::is_blocked_by_lint(plan) ? change::blocked_advice : next
                  );
}

void run_plan(const Context& context, const PlanOptions& options) {
    const std::string directory = options.common.changes(context);
    const auto lock = options.common.lock(context, "plan");
    const pg::ConnectOptions connect = context.connect_options();
    const change::Settings& settings = context.settings().change;
    const change::Planned planned = change::make_plan(connect, settings, directory, options);
    const change::Plan& plan = planned.plan;
    const change::Record record = change::record_plan(connect, settings, directory, planned);
    Json printed = plan;
    printed["change"] = record.id();
    print(
        context,
        printed,
        plan_text(
            record.id(),
            plan,
            change::review_text(record, change::fold(record)),
            change::lacks_backup(context.settings().backup.directory, plan)
        )
    );
}

}  // namespace

void add_plan_options(Command& verb, change::PlanRequest& request) {
    add_title_and_window_options(verb, request);
    verb.add_option("--to", request.target, "the target: an id, a branch label or heads")
        ->type_name("REVISION");
    add_dir_option(verb, request.files, Revisions::postgres);
    verb.add_option_function(
            "--lineage",
            [&request](const std::string&) { request.keep_alembic = true; },
            "manage only tapline's schema from now on; the bar keeps its own Alembic"
    )
        ->one_of({"tapline"});
    verb.add_option("--stamp", request.stamp, "first stamp the database with this revision");
    verb.add_option("--accept", request.accept, "a schema difference to accept, with the reason")
        ->type_name("OBJECT=REASON");
}

void add_title_and_window_options(Command& verb, change::PlanRequest& request) {
    verb.add_option("--title", request.title, "a short description of the change");
    verb.add_option("--from", request.from, "start of the maintenance window; default zone: UTC")
        ->type_name("TIME");
    verb.add_option("--until", request.until, "end of the maintenance window")->type_name("TIME");
}

void add_change_plan(Command& family, Context& context) {
    add_change_apply(family, context);
    const auto options = std::make_shared<PlanOptions>();
    Command* verb =
        add_verb(family, context, "plan", "record the steps of a change without running them");
    options->common.add_to(*verb, false);
    add_plan_options(*verb, *options);
    verb->require_option("--title");
    verb->footer(
        {.examples =
             {"tapline-central change plan --title 'tail volumes'",
              "tapline-central change plan --title 'under revisions' --stamp 0001_m1_baseline",
              "tapline-central change plan --title monitoring --accept 'extension "
              "pg_stat_statements=ops'",
              "tapline-central change plan --title winter --from 'tomorrow 02:00+01' --until "
              "'tomorrow 04:00+01'"}}
    );
    verb->callback([&context, options] { run_plan(context, *options); });
}

}  // namespace tapline::cli
