#include "central/ingest/reconcile/write_transaction.hpp"

#include <string_view>

#include <fmt/format.h>

#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

// LOCK takes no snapshot, so the transaction sees what the previous holder has written.
constexpr std::string_view begin_write_sql =
    "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET LOCAL synchronous_commit = on;"
    " SET LOCAL jit = off; SET LOCAL lock_timeout = '30s';"
    " LOCK TABLE tapline.period, tapline.correction IN SHARE ROW EXCLUSIVE MODE";

constexpr std::string_view share_hold_lock_sql =
    "SELECT pg_try_advisory_xact_lock_shared($1::bigint), tapline.hold_reason()";

}  // namespace

void Justification::validate() const {
    if (reason.find_first_not_of(" \t\r\n") == std::string::npos ||
        reason.size() > max_justification_bytes) {
        throw Error(
            ErrorKind::usage,
            "no_reason",
            fmt::format("this needs a reason of at most {} bytes", max_justification_bytes),
            "nothing was changed; add --reason 'WHY'"
        );
    }
}

WriteTransaction::WriteTransaction(pg::Session& session) : transaction_(session, begin_write_sql) {
    const pg::Result hold = session.query(share_hold_lock_sql, settle::sql::hold_lock_key);
    settle::refuse_during_hold(hold[0]);
}

}  // namespace tapline::reconcile
