// change rehearse: the plan on a restored copy of the newest verified backup, and the way back.
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/change/stages.hpp"
#include "central/ops/change/status_text.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

std::string rehearsal_text(const std::string& id, const change::Rehearsal& result) {
    std::string text;
    std::int64_t all = 0;
    if (!result.error.empty()) {
        return fmt::format("  {}\n{}: the rehearsal FAILED\n", result.error, id);
    }
    for (const change::TimedStep& step : result.steps) {
        all += step.ms;
        text += fmt::format("  {}  {} ms\n", step.id, step.ms);
    }
    for (const std::string& line : result.drift) {
        text += fmt::format("  drift: {}\n", line);
    }
    for (const std::string& line : result.smoke) {
        text += fmt::format("  smoke: {}\n", line);
    }
    if (!result.drift.empty()) {
        text += "  to keep a difference, plan again with --accept 'OBJECT=WHY'\n";
    }
    for (const change::ReplayedPours& each : result.replayed) {
        text += fmt::format(
            "  real pours of taps at {}: {} of {} settled{}\n",
            each.revision,
            each.settled,
            each.rows,
            each.broken ? fmt::format(
                              ": BROKEN, {}{}",
                              each.refused,
                              each.quarantined.empty() ? "" : json_text(Json(each.quarantined))
                          )
                        : ""
        );
    }
    text += result.downgrade_proven
                ? "  the rollback is a downgrade, which worked on this copy\n"
                : fmt::format("  the rollback is a restore ({})\n", result.downgrade_failure);
    text += change::downgrade_limits_text(result);
    return text + (result.passed ? fmt::format("{}: the rehearsal passed, {} ms\n", id, all)
                                 : fmt::format("{}: the rehearsal FAILED\n", id));
}

void run_rehearsal(Context& context, const ChangeOptions& options) {
    const auto lock = options.lock(context, "rehearse");
    change::Record record = options.record(context);
    const change::Change found = change::fold(record);
    change::refuse_finished_change(found, "rehearsed");
    const change::Plan& plan = found.planned();
    const change::Rehearsal result = change::rehearse_on_backup(options.site(context), record);
    context.exit_code = result.passed ? 0 : 1;
    Json printed = result;
    printed["change"] = record.id();
    std::string advice = fmt::format(
        "next: tapline-central change approve {} --as reviewer (operator, incident-owner)\n",
        found.id
    );
    if (result.passed && change::is_blocked_by_lint(plan, result)) {
        advice.clear();
        for (const std::string& violation : change::lock_limit_violations(plan, result)) {
            advice += violation + "\n";
        }
        advice += fmt::format("next: {}\n", change::blocked_advice);
    } else if (!result.passed) {
        // A change that has started can't be abandoned.
        advice = fmt::format(
            "the rehearsal used the backup of {}\nnext: {}\n",
            options.backups.store(context).read(result.backup).taken_at,
            found.state < change::State::running ? change::after_failed_rehearsal(found.id)
                                                 : "tapline-central change status " + found.id
        );
    }
    print(context, printed, rehearsal_text(record.id(), result) + advice);
}

}  // namespace

void add_change_rehearse(Command& family, Context& context) {
    const auto options = std::make_shared<ChangeOptions>();
    Command* verb = add_verb(
        family,
        context,
        "rehearse",
        "test the change and its rollback on a copy of the newest verified backup"
    );
    options->add_to(*verb);
    options->backups.add_to(*verb);
    verb->footer({.examples = {"tapline-central backup take && tapline-central change rehearse"}});
    verb->callback([&context, options] { run_rehearsal(context, *options); });
}

}  // namespace tapline::cli
