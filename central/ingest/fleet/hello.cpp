#include "central/ingest/fleet/hello.hpp"

#include <chrono>
#include <expected>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/compat.hpp"
#include "central/ingest/fleet/copies.hpp"
#include "central/ingest/fleet/cursor_reply.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "central/ingest/fleet/hello_request.hpp"
#include "central/ingest/fleet/registry.hpp"
#include "central/ingest/fleet/showing.hpp"
#include "central/ingest/fleet/silence.hpp"
#include "central/ingest/rollout/orders.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/recovery/ack_evidence.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::fleet {

namespace {

constexpr std::size_t max_name_bytes = 100;
constexpr std::size_t max_note_bytes = 200;

// A controller that nobody enrolled is "loopback": until certificates exist only this machine
// reaches central at all.
// -> its version until now, because a subquery doesn't see what its own statement writes
constexpr pg::Statement note_controller{
    "hello_ctl",
    "INSERT INTO tapline.controller AS c (name, status, agent_version)"
    " VALUES ($1::text, 'loopback', $2::text)"
    " ON CONFLICT (name) DO UPDATE SET last_seen = now(), agent_version = excluded.agent_version"
    " RETURNING (SELECT o.agent_version FROM tapline.controller o WHERE o.name = $1::text)"};

struct HelloJournal {
    std::string controller;
    bool has_copy_mark = false;
    bool never_reported = false;
    std::int64_t heartbeat_s = 0;
    std::optional<std::int64_t> hellos;
};

constexpr pg::Statement find_journal{"hello_journal", R"sql(
SELECT j.controller, j.copied_through IS NOT NULL, j.reported_at IS NULL, coalesce(j.heartbeat_s, 0)::bigint, j.hellos
FROM tapline.journal j WHERE j.journal_id = $1::uuid FOR NO KEY UPDATE
)sql"};

constexpr std::string_view note_heartbeat_sql =
    "UPDATE tapline.journal SET heartbeat_s = nullif($2::int, 0) WHERE journal_id = $1::uuid";

// A centre restored from a backup may have forgotten releases that the agent has written down:
// their ids aren't given again.
constexpr pg::Statement note_journal{
    "hello_report",
    "UPDATE tapline.journal SET fingerprint = $2::text, revision = $3::text,"
    " oldest_unacked_revision = $4::text, max_seq = $5::bigint, depth = $6::bigint,"
    " free_bytes = $7::bigint, reported_at = now(),"
    " shape_since = CASE WHEN revision IS NOT DISTINCT FROM $3::text"
    "  AND oldest_unacked_revision IS NOT DISTINCT FROM $4::text THEN shape_since ELSE now() END,"
    " last_release = greatest(last_release, least($8::bigint, 9007199254740992)),"
    " hellos = greatest(hellos, least($9::bigint, 4503599627370496)) + 1"
    " WHERE journal_id = $1::uuid RETURNING hellos"};

// $2 the device's clock in milliseconds. now() is the start of the transaction, before any lock
// wait.
constexpr pg::Statement note_clock_offset{"hello_clock", R"sql(
UPDATE tapline.controller SET clock_offset_ms = $2::bigint - (extract(epoch FROM now()) * 1000)::bigint WHERE name = $1::text
)sql"};

std::optional<wire::Problem> check_hello(const std::string& controller, const wire::Hello& hello) {
    const bool named = !controller.empty() && controller.size() <= max_name_bytes &&
                       printable(controller) == controller;
    const bool sane = hello.epoch >= 1 && hello.max_seq >= 0 && hello.acked_through >= 0;
    if (!named || !is_uuid(hello.journal_id) || !sane) {
        return settle::problems::bad_request(
            "bad_hello", "the controller's name, the journal's id, its epoch or a seq isn't valid"
        );
    }
    return std::nullopt;
}

/// Registers the journal first if it is new.
HelloJournal lock_hello_journal(
    pg::Session& session, const std::string& controller, const wire::Hello& hello
) {
    if (const auto known = session.exec(find_journal, hello.journal_id); !known.empty()) {
        return pg::decode<HelloJournal>(known[0]);
    }
    register_journal(session, controller, hello.journal_id, hello.epoch);
    return pg::decode<HelloJournal>(session.exec(find_journal, hello.journal_id)[0]);
}

wire::Problem refuse_foreign(
    pg::Session& session, const std::string& controller, const wire::Hello& hello
) {
    note_foreign(session, controller, hello);
    wire::Problem problem = settle::problems::foreign_journal(hello.journal_id);
    problem.new_journal = offer_new_journal(session, controller, hello);
    if (problem.new_journal) {
        problem.detail = fmt::format(
            "journal {} is a copy of another controller's. tapline-agent gives it its own id when "
            "it runs",
            hello.journal_id
        );
    }
    return problem;
}

void update_fleet_columns(
    pg::Session& session, const wire::Hello& hello, const HelloJournal& journal
) {
    if (!journal.has_copy_mark && (journal.never_reported || is_copy_id(hello.journal_id))) {
        restore_copy_marks(session, hello);
    }
    if (journal.heartbeat_s != hello.heartbeat_s) {
        session.query(note_heartbeat_sql, hello.journal_id, hello.heartbeat_s);
    }
}

void note_agent(pg::Session& session, const std::string& controller, const wire::Hello& hello) {
    const std::string reported = printable(hello.agent_version, max_note_bytes);
    const auto noted = session.exec(note_controller, controller, reported);
    const auto before = noted[0].optional_text(0);
    if (before && !before->empty() && !reported.empty() && *before != reported) {
        log_agent_change(session, controller, *before, reported);
    }
}

/// Returns the hello's number.
std::int64_t note_report(pg::Session& session, const wire::Hello& hello) {
    const pg::Result noted = session.exec(
        note_journal,
        hello.journal_id,
        printable(hello.fingerprint, max_note_bytes),
        printable(hello.revision, max_note_bytes),
        printable(hello.oldest_unacked_revision, max_note_bytes),
        hello.max_seq,
        hello.depth,
        hello.free_bytes,
        hello.released_through,
        hello.last_hello_number
    );
    return noted[0].integer(0);
}

void note_clock(pg::Session& session, const std::string& controller, const wire::Hello& hello) {
    if (has_usable_clock(hello)) {
        session.exec(note_clock_offset, controller, hello.clock.utc_ms);
    }
}

/// Returns nullopt if PostgreSQL refused a statement, which aborts the transaction.
template <typename Step>
std::optional<std::invoke_result_t<Step>> try_rollout(const std::string& controller, Step step) {
    try {
        return step();
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        spdlog::warn(
            "hello of {}: answering without the rollout: {}",
            controller,
            printable_message(error.what())
        );
        return std::nullopt;
    }
}

wire::Outcome<wire::HelloReply> compose_reply(
    pg::Session& session,
    const std::string& controller,
    const wire::Hello& hello,
    std::int64_t journals_per_s,
    std::optional<wire::Problem> refused
) {
    auto compatible = judge(session, controller, hello);
    if (compatible.refused || refused) {
        return std::unexpected(compatible.refused ? *compatible.refused : *refused);
    }
    auto reply = reply_from_cursor(session, hello, journals_per_s);
    if (reply) {
        reply->released =
            settle::read_releases(session, hello.journal_id, hello.epoch, hello.released_through);
        reply->journal_minimum = std::move(compatible.journal_minimum);
        for (const auto row : session.exec(select_taps, controller)) {
            reply->taps.push_back(row.integer(0));
        }
    }
    return reply;
}

void finish_hello(pg::Transaction& transaction, const wire::Hello& hello) {
    if (is_dry_run(hello)) {
        transaction.rollback();
    } else {
        transaction.commit();
    }
}

struct HelloAnswer {
    wire::Outcome<wire::HelloReply> outcome;
    std::optional<HelloState> idle_state{};
};

/// Returns nullopt, with nothing committed, if the rollout's part failed.
std::optional<HelloAnswer> answer_hello(
    pg::Session& session,
    const std::string& controller,
    const wire::Hello& hello,
    std::int64_t journals_per_s,
    bool with_rollout
) {
    // The cursor that it tells counts as an ack.
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    session.set_local_timeouts(hello_lock_timeout, hello_statement_timeout);
    if (!share_contract_lock(session)) {
        return HelloAnswer{std::unexpected(
            settle::problems::try_later("being_changed", "a contract migration is being applied")
        )};
    }
    note_agent(session, controller, hello);
    const HelloJournal journal = lock_hello_journal(session, controller, hello);
    if (journal.controller != controller) {
        wire::Problem problem = refuse_foreign(session, controller, hello);
        finish_hello(transaction, hello);
        return HelloAnswer{std::unexpected(problem)};
    }
    update_fleet_columns(session, hello, journal);
    note_clock(session, controller, hello);
    settle::notice_gap(
        session, {hello.journal_id, hello.epoch, hello.acked_through, hello.acked_before}
    );
    if (journal.hellos && hello.last_hello_number > *journal.hellos) {
        settle::notice_lost_hello(session, hello.journal_id);
    }
    auto refused = check_side(session, controller, hello);
    // What a side says that an operator didn't choose isn't the journal's state.
    const bool is_current = !refused || refused->code != "epoch_closed";
    const std::int64_t number = is_current ? note_report(session, hello) : 0;
    const bool asks_rollout = with_rollout && is_current;
    std::optional<HelloState> state;
    if (asks_rollout) {
        state = try_rollout(controller, [&] { return read_hello_state(session, hello); });
        if (!state) {
            return std::nullopt;
        }
    }
    HelloAnswer answer{compose_reply(session, controller, hello, journals_per_s, refused)};
    auto* reply = answer.outcome ? &*answer.outcome : nullptr;
    if (reply != nullptr) {
        reply->hello_number = number;
    }
    if (asks_rollout) {
        const auto activity =
            try_rollout(controller, [&] { return rollout::handle_hello(session, hello, reply); });
        if (!activity) {
            return std::nullopt;
        }
        if (activity == rollout::Activity::idle && reply != nullptr && reply->released.empty()) {
            answer.idle_state = std::move(state);
        }
    }
    finish_hello(transaction, hello);
    return answer;
}

}  // namespace

wire::Outcome<wire::HelloReply> hello(
    pg::Session& session,
    const std::string& controller,
    const wire::Hello& hello,
    std::int64_t journals_per_s,
    std::optional<HelloState>* idle_state
) {
    if (auto problem = check_hello(controller, hello)) {
        return std::unexpected(std::move(*problem));
    }
    auto answer = answer_hello(session, controller, hello, journals_per_s, true);
    if (!answer) {
        // A fault in a rollout must not stop pours. Unlike a savepoint, this costs other hellos
        // nothing.
        answer = answer_hello(session, controller, hello, journals_per_s, false).value();
    }
    if (idle_state != nullptr) {
        *idle_state = std::move(answer->idle_state);
    }
    return std::move(answer->outcome);
}

}  // namespace tapline::fleet
