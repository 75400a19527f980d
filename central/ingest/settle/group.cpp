#include "central/ingest/settle/group.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/ladder.hpp"
#include "central/ingest/settle/parts.hpp"
#include "central/ingest/settle/problems.hpp"
#include "common/one_line.hpp"
#include "common/system/clock.hpp"
#include "common/test_pour.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view check_at_once_sql = "SET CONSTRAINTS ALL IMMEDIATE";

std::vector<SettleRow> fresh_rows(const std::vector<Part>& parts) {
    std::vector<SettleRow> rows;
    for (const auto& part : parts) {
        for (std::size_t i = part.first; !part.refused && i < part.batch->rows.size(); ++i) {
            rows.push_back(row_of(part, i));
        }
    }
    return rows;
}

std::vector<Move> whole_moves(const std::vector<Part>& parts) {
    std::vector<Move> moves;
    for (const auto& part : parts) {
        if (!part.refused && part.first < part.batch->rows.size()) {
            moves.push_back({part.batch, part.batch->rows.size() - 1});
        }
    }
    return moves;
}

void note_rejections(
    const std::vector<SettleRow>& rows,
    std::vector<Outcome>& outcomes,
    const std::vector<Part>& parts
) {
    std::size_t at = 0;
    for (std::size_t p = 0; p < parts.size(); ++p) {
        const auto& part = parts[p];
        if (part.refused) {
            continue;
        }
        auto& ack = std::get<wire::Ack>(outcomes[p]);
        for (std::size_t i = part.first; i < part.batch->rows.size(); ++i, ++at) {
            const auto* rejection = std::get_if<Rejection>(&*rows[at].decision);
            // For the tap's program a test is over, like any pour that got through.
            if (rejection != nullptr && rejection->code != test_pour_code) {
                ack.quarantined.push_back({rows[at].raw->seq, rejection->code, rejection->detail});
            }
        }
    }
}

/// Settles or keeps them; gives how many weren't here before.
std::int64_t take_rows(
    pg::Session& session, std::vector<SettleRow>& rows, const GroupOptions& options
) {
    DecideOptions deciding;
    deciding.price_from_journal = options.price_from_journal;
    settle_rows(session, rows, deciding);
    const auto charged = std::count_if(rows.begin(), rows.end(), [](const SettleRow& row) {
        return std::holds_alternative<Charge>(*row.decision);
    });
    return charged + keep_rows(session, rows);
}

void commit_taken(pg::Transaction& transaction, const GroupOptions& options, std::int64_t taken) {
    commit_settling(transaction);
    if (options.taken != nullptr) {
        *options.taken += taken;
    }
}

/// A row isn't to blame for a column or a constraint that the bar's tables have since a moment ago.
void refuse_new_schema(pg::Session& session, const bar::Rules* rules) {
    bar::forget_rules();
    if (bar::choose_rules(session).rules != rules) {
        throw Error(
            ErrorKind::pg,
            "schema_changes",
            "the bar's tables were altered while a pour was settled",
            "no action is needed: the pour is sent again",
            "40001"
        );
    }
}

/// One row, undone alone and kept in quarantine when PostgreSQL refuses it. As take_rows.
std::int64_t settle_alone(pg::Session& session, const SettleRow& row, const GroupOptions& options) {
    const bar::Rules* rules = bar::choose_rules(session).rules;
    std::vector<SettleRow> rows{row};
    try {
        pg::Savepoint savepoint(session);
        const auto taken = take_rows(session, rows, options);
        savepoint.release();
        return taken;
    } catch (const Error& error) {
        if (classify(error) != Fault::row) {
            throw;
        }
        refuse_new_schema(session, rules);
        const auto& name = error.sqlstate().empty() ? error.code() : error.sqlstate();
        rows[0].decision = Rejection{fmt::format("settle_error/{}", name), one_line(error.what())};
    }
    return keep_rows(session, rows);
}

}  // namespace

std::vector<Outcome> settle_group(
    pg::Session& session, const std::vector<const Prepared*>& batches, const GroupOptions& options
) {
    pg::Transaction transaction(session);
    if (auto reason = begin_settling(session, options)) {
        return std::vector<Outcome>(batches.size(), problems::hold(*reason));
    }
    const auto parts = place_batches(session, batches);
    auto rows = fresh_rows(parts);
    const auto taken = take_rows(session, rows, options);
    move_cursors(session, whole_moves(parts));
    std::vector<Outcome> outcomes;
    outcomes.reserve(parts.size());
    for (const auto& part : parts) {
        if (part.refused) {
            outcomes.emplace_back(*part.refused);
        } else {
            outcomes.emplace_back(ack_of(session, part));
        }
    }
    note_rejections(rows, outcomes, parts);
    commit_taken(transaction, options, taken);
    return outcomes;
}

Outcome settle_one_by_one(
    pg::Session& session, const Prepared& batch, const GroupOptions& options
) {
    const SystemClock clock;
    // Every turn settles a row at least, and the last one only collects the answer.
    for (std::size_t turn = 0; turn <= batch.rows.size(); ++turn) {
        pg::Transaction transaction(session);
        if (auto reason = begin_settling(session, options)) {
            return problems::hold(*reason);
        }
        session.run(check_at_once_sql);
        const auto parts = place_batches(session, {&batch});
        const auto& part = parts.front();
        if (part.refused) {
            return *part.refused;
        }
        std::size_t next = part.first;
        if (next == batch.rows.size()) {
            auto ack = ack_of(session, part);
            commit_settling(transaction);
            return ack;
        }
        const auto commit_at = clock.now_mono() + slow_commit_after;
        std::int64_t taken = 0;
        do {
            taken += settle_alone(session, row_of(part, next), options);
            ++next;
        } while (next < batch.rows.size() && clock.now_mono() < commit_at);
        move_cursors(session, {{&batch, next - 1}});
        commit_taken(transaction, options, taken);
    }
    return problems::try_later("unsettled", "the batch didn't finish; it is sent again");
}

}  // namespace tapline::settle
