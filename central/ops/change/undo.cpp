#include "central/ops/change/undo.hpp"

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/steps.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

RollbackPreview preview_strategy(
    const ChangeContext& context,
    const RollbackRequest& request,
    Record& record,
    const RollbackStrategy& strategy
) {
    const Change change = undone_part(fold(record));
    report_lines(fmt::format("method: {} ({})\n", to_string(strategy.way), strategy.why));
    if (strategy.way == RollbackMethod::nothing) {
        return {strategy};
    }
    if (is_own_upgrade(change.planned())) {
        report_lines(
            "warning: central of this release then settles nothing, until you install the earlier "
            "package or run `deploy` again\n"
        );
    }
    Losses losses(change, record, request.lose, Losses::Mode::preview);
    if (strategy.way == RollbackMethod::downgrade) {
        auto unaccepted =
            kind_of(change.planned())
                .preview_downgrade(context, {change, record, losses, request.hold, request.lose});
        return {strategy, std::move(unaccepted), losses.shown()};
    }
    pg::Session session(context.connect);
    losses.resume_from(backup::heads_of(session));
    preview_restore(context, {request.hold, request.charge_again}, record, losses);
    if (!request.by_restore && change.rehearsal && !change.rehearsal->downgrade_loses.empty()) {
        report_lines(fmt::format(
            "with --downgrade instead, edits since the backup stay; that loses what the change "
            "removed or overwrote in {}, and what others wrote to its new tables and columns\n",
            joined(change.rehearsal->downgrade_loses)
        ));
    }
    return {strategy, losses.unaccepted(), losses.shown()};
}

/// data_exception, integrity_constraint_violation, and a revision's own guard
bool is_caused_by_rows(const Error& error) {
    const std::string& state = error.sqlstate();
    return state.starts_with("22") || state.starts_with("23") ||
           state == pg::sqlstate::object_in_use || state == "P0001";
}

}  // namespace

std::string find_change_to_undo(pg::Session& session, const std::string& directory) {
    const DatabaseIdentity here = identify(session);
    Plan database;
    database.cluster = here.cluster;
    database.database = here.name;
    std::string applied;
    std::string undone;
    bool is_open = false;
    for (const Change& change : changes_of_database(directory, database)) {
        if (is_open) {
            break;  // Its rollback was interrupted, and the later changes stay.
        }
        if (change.state == State::recovered) {
            undone = change.id;
        } else if (change.state >= State::running && change.state < State::recovered) {
            applied = change.id;
            is_open = change.state != State::closed;
            undone.clear();
        }
    }
    if (!applied.empty() && (undone.empty() || is_open)) {
        return applied;
    }
    throw Error(
        ErrorKind::refused,
        "wrong_state",
        undone.empty() ? fmt::format("no change in {} has run on {}", directory, here.name)
                       : fmt::format("the last change, {}, is rolled back already", undone),
        applied.empty()
            ? "`tapline-central change list` shows all changes; after pg_upgrade or a move, run "
              "`change transfer` first"
            : fmt::format(
                  "to roll back an earlier one too, name it: `tapline-central change undo {}`",
                  applied
              )
    );
}

void continue_interrupted_rollback(const Change& change, RollbackRequest& request) {
    const auto& begun = change.unfinished_rollback();
    if (!begun) {
        return;
    }
    if (begun->option == RollbackOption::current_phase ||
        begun->option == RollbackOption::two_phases) {
        report_lines(fmt::format(
            "this rolls back the whole change; `change recover {} {}` would only finish the "
            "interrupted rollback\n",
            change.id,
            to_cli_flags(begun->option)
        ));
    }
    // What was accepted for a downgrade doesn't cover the losses of a restore.
    if (request.asked_method().value_or(begun->way) != begun->way) {
        return;
    }
    request.by_restore = begun->way == RollbackMethod::restore;
    const bool is_lossy = change.rehearsal && !change.rehearsal->downgrade_loses.empty();
    request.by_downgrade |= is_lossy && begun->way == RollbackMethod::downgrade;
    request.charge_again = request.charge_again || begun->charge_again;
    request.lose.insert(request.lose.end(), begun->lose.begin(), begun->lose.end());
}

RollbackPreview preview_rollback(
    const ChangeContext& context,
    const RollbackRequest& request,
    pg::Session& session,
    Record& record
) {
    RollbackStrategy strategy =
        choose_rollback_strategy(context.connect, session, record, request.asked_method());
    if (const auto begun = fold(record).unfinished_rollback();
        begun && begun->way == strategy.way) {
        strategy.why = begun->why;
    }
    try {
        return preview_strategy(context, request, record, strategy);
    } catch (const Error& error) {
        if (strategy.way != RollbackMethod::downgrade || request.by_downgrade ||
            !is_caused_by_rows(error) || is_own_upgrade(fold(record).planned())) {
            throw;
        }
        // The message may quote a guest's data, so it stays out of the recorded reason.
        report_lines(fmt::format("  {}\n", printable(strip_error_detail(error.what()))));
    }
    strategy = choose_rollback_strategy(context.connect, session, record, RollbackMethod::restore);
    strategy.why = "the downgrade fails on rows that were written since the rehearsal";
    return preview_strategy(context, request, record, strategy);
}

}  // namespace tapline::change
