#include "central/ingest/reconcile/accept.hpp"

#include <cstdlib>
#include <string_view>

#include "central/ingest/reconcile/read_accounts.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::reconcile {

namespace {

constexpr pg::Statement insert_accepted_balance{
    "accept_balance",
    "INSERT INTO tapline.accepted_balance (subject, subject_id, difference, who, reason)"
    " VALUES ($1::text, $2::text, $3::bigint, $4::text, $5::text)"};

constexpr pg::Statement insert_opening{"accept_opening", R"sql(
INSERT INTO tapline.balance_change (subject, subject_id, kind, new_value)
VALUES ($1::text, $2::uuid, 'opening', $3::bigint * CASE $1::text WHEN 'guest' THEN 0.01 ELSE 1 END)
)sql"};

void accept_account(
    pg::Session& session, const Account& account, const Justification& justification
) {
    const char* subject = to_string(account.subject);
    if (!account.opening) {
        session.exec(insert_opening, subject, account.id, account.actual);
    }
    const std::int64_t difference = account.opening ? account.difference() : 0;
    session.exec(
        insert_accepted_balance,
        subject,
        account.id,
        difference,
        justification.who,
        justification.reason
    );
}

}  // namespace

Acceptance accept_differences(
    pg::Session& session, const ReportRequest& request, const Justification& justification
) {
    justification.validate();
    WriteTransaction transaction(session);
    const Books books(session);
    Acceptance accepted{build_report(books, request)};
    for (const AccountSummary& summary : accepted.before.accounts) {
        (summary.subject == Subject::guest ? accepted.guests : accepted.kegs) = summary.differing;
        if (summary.differing == 0) {
            continue;
        }
        // The report lists only the first ones.
        for (const Account& account : read_checked_accounts(books, summary.subject, request.id)) {
            if (!account.balanced() && !account.erased) {
                accept_account(session, account, justification);
                (summary.subject == Subject::guest ? accepted.difference_cents
                                                   : accepted.difference_ml) +=
                    account.opening ? std::abs(account.difference()) : 0;
            }
        }
    }
    if (accepted.before.journals) {
        accepted.pours =
            accept_journal_faults(books, request.id, justification.who, justification.reason);
    }
    if (accepted.before.late_pours) {
        accepted.pours += accept_late_pours(books, justification.who, justification.reason);
    }
    test_stop_at("accept.commit");
    transaction.commit();
    return accepted;
}

}  // namespace tapline::reconcile
