#include "central/ops/change/recover.hpp"

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/notices/sql_notices.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/rollback/charges.hpp"
#include "common/error.hpp"

namespace tapline::change {

void report_retained_copy(pg::Session& session, const std::string& copy) {
    try {
        if (!session.query("SELECT 1 FROM pg_database WHERE datname = $1", copy).empty()) {
            report_lines(fmt::format("{} is kept for the next attempt and uses disk space\n", copy)
            );
        }
    } catch (const Error&) {
        // This must not hide the rollback's own error.
        return;
    }
}

Restored roll_back(
    const ChangeContext& context,
    const RollbackRequest& request,
    pg::Session& session,
    Record& record,
    const RollbackStrategy& choice
) {
    withdraw_interrupted_restore(context.connect, record);
    const auto option = request.by_restore ? RollbackOption::restore : RollbackOption::none;
    Json started = RollbackStarted{
        choice.way, choice.why, option, std::nullopt, request.charge_again, request.lose};
    started["prices"] = read_prices(context.connect);
    if (const std::string newest =
            newest_begun(record.directory().parent_path(), fold(record).planned());
        newest != record.id()) {
        started[staying_change_key] = newest;
    }
    record.add(EventKind::recovering, std::move(started));
    const std::string heads = backup::heads_of(session);
    // A downgrade can undo a part of a half-done step; a failed restore leaves it as it was.
    const std::string half_done =
        choice.way == RollbackMethod::restore ? half_done_step(session) : "";
    const Change change = undone_part(fold(record));
    try {
        Restored restored;
        Losses losses(change, record, request.lose);
        losses.skip_printing(request.shown);
        losses.resume_from(heads);
        if (choice.way == RollbackMethod::downgrade) {
            ChangeContext recorded = context;
            record_sql_notices(record, recorded.run, [&] {
                kind_of(change.planned())
                    .downgrade(recorded, {change, record, losses, request.hold, request.lose});
            });
        } else {
            restored =
                restore_in_place(context, {request.hold, request.charge_again}, record, losses);
        }
        return restored;
    } catch (const Error& error) {
        if (is_untouched(context.connect, heads, half_done)) {
            record.add(EventKind::stays, {{"why", strip_error_detail(error.what())}});
        }
        report_retained_copy(session, copy_name(change));
        throw;
    }
}

Restored clean_up_without_rollback(
    const ChangeContext& context, Record& record, const RollbackStrategy& choice
) {
    withdraw_interrupted_restore(context.connect, record);
    // A downgrade may have been killed before its check of the schema, or have failed that.
    if (const Change change = fold(record); !choice.swapped && change.rollback &&
                                            change.rollback->way == RollbackMethod::downgrade &&
                                            change.planned().conversion.empty()) {
        require_downgraded(context, change);
    }
    end_hold(context.connect, record.id());
    return choice.swapped ? restored_before(record) : Restored();
}

std::int64_t retry_refused_pours(
    const pg::ConnectOptions& connect, const settle::OperatorWord& decision
) {
    std::int64_t settled = 0;
    try {
        pg::Session session(connect);
        if (access::find_schema_obstacle(session)) {
            return 0;
        }
        settle::QuarantineFilter filter;
        filter.code = "settle_error";
        settle::retry_all(session, filter, decision, [&settled](const settle::MoveResult& result) {
            settled += result.outcome == "waiting" ? 0 : 1;
        });
    } catch (const Error& error) {
        report_lines(fmt::format(
            "pours that the change refused may still be in quarantine: {}\nnext: tapline-central "
            "quarantine retry --code settle_error\n",
            error.what()
        ));
    }
    return settled;
}

}  // namespace tapline::change
