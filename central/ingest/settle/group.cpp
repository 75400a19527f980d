#include "central/ingest/settle/group.hpp"

#include <algorithm>
#include <expected>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/book.hpp"
#include "central/ingest/settle/booking/added_values.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/outage.hpp"
#include "central/ingest/settle/parts.hpp"
#include "central/ingest/settle/recovery/ack_evidence.hpp"
#include "central/ingest/settle/recovery/resend.hpp"
#include "central/ingest/settle/rows.hpp"
#include "central/ingest/settle/times/batch_times.hpp"
#include "common/one_line.hpp"
#include "common/system/clock.hpp"
#include "common/test_pour.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view check_at_once_sql = "SET CONSTRAINTS ALL IMMEDIATE";

/// What all rows of one transaction share.
struct GroupContext {
    std::vector<Part> parts;
    bar::Chosen chosen;  ///< has no rules if there is no row to settle
    Resends resends;
};

bool has_fresh_rows(const Part& part) {
    return !part.refused && part.first < part.batch->rows.size();
}

/// Locks the cursors. With assumed rules that normally takes one round trip.
GroupContext read_group_context(
    pg::Session& session,
    const std::vector<const Prepared*>& batches,
    const std::optional<bar::Chosen>& assumed
) {
    const PlacementQuery placement = queue_placement(session, batches);
    std::optional<pg::Pending> gaps;
    if (assumed) {
        gaps = queue_key_and_gaps(session, batches);
    }
    GroupContext context;
    context.parts = place_batches(session, batches, placement);
    if (std::ranges::all_of(context.parts, [](const Part& part) {
            return part.refused.has_value();
        })) {
        return context;
    }
    // A repeated batch is answered even while no rules fit.
    if (std::ranges::any_of(context.parts, has_fresh_rows)) {
        context.chosen = assumed ? *assumed : bar::use_rules(session);
    }
    // Placing the batches may have recorded a gap.
    context.resends =
        Resends(gaps ? gaps->get_current() : queue_key_and_gaps(session, batches).get());
    if (context.chosen.assumed) {
        bar::queue_settings(session);
    }
    for (Part& part : context.parts) {
        if (has_fresh_rows(part)) {
            part.times = narrow_batch_times(session, *part.batch, part.first);
        }
    }
    return context;
}

SettleRow fresh_row(const Part& part, std::size_t index, Resends& resends) {
    SettleRow row = row_of(part, index);
    resends.prepare_row(row, part.batch->batch);
    return row;
}

std::vector<SettleRow> fresh_rows(const std::vector<Part>& parts, Resends& resends) {
    std::vector<SettleRow> rows;
    for (const auto& part : parts) {
        for (std::size_t i = part.first; !part.refused && i < part.batch->rows.size(); ++i) {
            rows.push_back(fresh_row(part, i, resends));
        }
    }
    return rows;
}

std::vector<Move> whole_moves(const std::vector<Part>& parts) {
    std::vector<Move> moves;
    for (const auto& part : parts) {
        if (has_fresh_rows(part)) {
            moves.push_back({part.batch, part.batch->rows.size() - 1});
        }
    }
    return moves;
}

/// `settled` holds the rows of this part that the transaction has decided.
wire::Ack acknowledge(
    pg::Session& session, const Part& part, std::span<const SettleRow> settled, Resends& resends
) {
    wire::Ack ack = ack_of(session, part);
    for (const SettleRow& row : settled) {
        const auto* rejection = std::get_if<Rejection>(&row.outcome.decision);
        // For the tap's program a test is over, like any pour that got through.
        if (rejection != nullptr && rejection->code != test_pour_code) {
            ack.quarantined.push_back(
                {row.raw->seq, rejection->code, without_row_values(rejection->detail)}
            );
        }
    }
    if (EvidenceSigner* signer = resends.signer()) {
        ack.evidence = sign_batch(session, *signer, *part.batch, settled);
    }
    return ack;
}

std::int64_t quarantine_rejected(
    pg::Session& session, const std::vector<SettleRow>& rows, const GroupContext& context
) {
    const std::int64_t added = keep_rows(session, rows);
    context.resends.remember_waiting(session, rows);
    return added;
}

/// Settles or keeps them; gives how many weren't here before.
std::int64_t take_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const GroupOptions& options,
    const GroupContext& context
) {
    DecideOptions deciding;
    deciding.price_from_journal = options.price_from_journal;
    deciding.guess_uncertain = options.guess_uncertain;
    queue_rows(session, rows, deciding, &context.chosen, options.hooks);
    const auto charged = std::count_if(rows.begin(), rows.end(), [](const SettleRow& row) {
        return std::holds_alternative<Charge>(row.outcome.decision);
    });
    return charged + quarantine_rejected(session, rows, context);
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
std::int64_t settle_alone(
    pg::Session& session,
    const SettleRow& row,
    const GroupOptions& options,
    const GroupContext& context
) {
    std::vector<SettleRow> rows{row};
    try {
        pg::Savepoint savepoint(session);
        const auto taken = take_rows(session, rows, options, context);
        savepoint.release();
        return taken;
    } catch (const Error& error) {
        if (classify(error) != Fault::row) {
            throw;
        }
        refuse_new_schema(session, context.chosen.rules);
        if (options.tells_outage) {
            refuse_outage(session, row, error);
        }
        rows[0].outcome.decision = rejection_for(error, *context.chosen.rules, rows[0]);
    }
    return quarantine_rejected(session, rows, context);
}

std::vector<Outcome> run_group_transaction(
    pg::Session& session,
    const std::vector<const Prepared*>& batches,
    const GroupOptions& options,
    const std::optional<bar::Chosen>& assumed
) {
    pg::Transaction transaction(session, pg::QueuedBegin{});
    // Nothing else joins this round trip: during a hold no table may be locked or waited for.
    if (auto reason = begin_settling(session, options)) {
        return std::vector<Outcome>(batches.size(), std::unexpected(problems::hold(*reason)));
    }
    GroupContext context = read_group_context(session, batches, assumed);
    const std::vector<Part>& parts = context.parts;
    auto rows = fresh_rows(parts, context.resends);
    const auto taken = take_rows(session, rows, options, context);
    move_cursors(session, whole_moves(parts));
    std::vector<Outcome> outcomes;
    outcomes.reserve(parts.size());
    std::span<const SettleRow> rest = rows;
    for (const auto& part : parts) {
        if (part.refused) {
            outcomes.emplace_back(std::unexpect, *part.refused);
        } else {
            const auto own = rest.first(part.batch->rows.size() - part.first);
            rest = rest.subspan(own.size());
            outcomes.emplace_back(acknowledge(session, part, own, context.resends));
        }
    }
    commit_taken(transaction, options, taken);
    return outcomes;
}

/// After an ALTER, the old `facts` either returns another mark or fails in any way.
bool was_wrongly_assumed(pg::Session& session, const bar::Chosen& assumed, const Error& error) {
    if (error.code() == "in_doubt" || error.code() == "connection_lost" || !session.is_open()) {
        return false;
    }
    return error.code() == "schema_changes" ||
           session.exec(assumed.rules->mark)[0].text(0) != assumed.schema_mark;
}

}  // namespace

std::vector<Outcome> settle_group(
    pg::Session& session, const std::vector<const Prepared*>& batches, const GroupOptions& options
) {
    // Hooks must not see a group twice.
    if (const auto assumed = options.hooks == nullptr ? bar::assume_rules(session) : std::nullopt) {
        try {
            return run_group_transaction(session, batches, options, assumed);
        } catch (const Error& error) {
            if (!was_wrongly_assumed(session, *assumed, error)) {
                throw;
            }
        }
    }
    return run_group_transaction(session, batches, options, std::nullopt);
}

Outcome settle_one_by_one(
    pg::Session& session, const Prepared& batch, const GroupOptions& options
) {
    const SystemClock clock;
    // Every turn settles a row at least, and the last one only collects the answer.
    for (std::size_t turn = 0; turn <= batch.rows.size(); ++turn) {
        pg::Transaction transaction(session);
        if (auto reason = begin_settling(session, options)) {
            return std::unexpected(problems::hold(*reason));
        }
        session.run(check_at_once_sql);
        GroupContext context = read_group_context(session, {&batch}, std::nullopt);
        const Part& part = context.parts.front();
        if (part.refused) {
            transaction.commit();
            return std::unexpected(*part.refused);
        }
        std::size_t next = part.first;
        if (next == batch.rows.size()) {
            auto ack = acknowledge(session, part, {}, context.resends);
            commit_settling(transaction);
            return ack;
        }
        const auto commit_at = clock.now_mono() + slow_commit_after;
        std::int64_t taken = 0;
        do {
            taken +=
                settle_alone(session, fresh_row(part, next, context.resends), options, context);
            ++next;
        } while (next < batch.rows.size() && clock.now_mono() < commit_at);
        move_cursors(session, {{&batch, next - 1}});
        commit_taken(transaction, options, taken);
    }
    return std::unexpected(
        problems::try_later("unsettled", "the batch didn't finish; it is sent again")
    );
}

}  // namespace tapline::settle
