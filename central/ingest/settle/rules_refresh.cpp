#include "central/ingest/settle/rules_refresh.hpp"

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/error.hpp"

namespace tapline::settle {

void refresh_rules(pg::Session& session) {
    if (!bar::rules_expire_soon()) {
        return;
    }
    try {
        pg::Transaction transaction(session, pg::QueuedBegin{});
        // During a hold the rules expire, because a change may be replacing them.
        const pg::Result begun = session.exec(sql::begin, "300ms");
        if (begun[0].boolean(0) && begun[0].is_null(1)) {
            bar::renew_rules(session);
        }
        transaction.commit();
    } catch (const Error& error) {
        // After any other error the rules expire, and the next pour reports it.
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
    }
}

}  // namespace tapline::settle
