#include "central/ingest/settle/rows.hpp"

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/settle/book.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ingest/settle/gather.hpp"

namespace tapline::settle {

void settle_rows(pg::Session& session, std::vector<SettleRow>& rows, const DecideOptions& options) {
    queue_rows(session, rows, options, nullptr, nullptr);
    pg::flush(session);
}

void queue_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
) {
    if (rows.empty()) {
        return;
    }
    const Gathered gathered = gather_facts(session, rows, options, chosen, hooks);
    auto outcomes = decide_rows(rows, gathered.found, gathered.review, options);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        rows[i].outcome = std::move(outcomes[i]);
    }
    if (hooks != nullptr) {
        hooks->after_decisions(rows);
    }
    book_outcomes(session, rows, gathered, options);
}

}  // namespace tapline::settle
