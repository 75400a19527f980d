#include "central/ingest/gateway/pg_backend.hpp"

#include <expected>

#include <boost/asio/post.hpp>

#include "central/ingest/fleet/devices/admission.hpp"
#include "central/ingest/fleet/epochs.hpp"
#include "central/ingest/fleet/findings.hpp"
#include "central/ingest/fleet/hello.hpp"
#include "central/ingest/gateway/problem.hpp"
#include "central/ingest/rollout/store.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/one_line.hpp"
#include "common/revision/file.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::gateway {

namespace {

// planned_window is written by `change plan` and taken away when the change is over.
// A hold that ends in 9999 is a pause, whose end nobody knows.
constexpr pg::Statement find_status{
    "gateway_status",
    R"sql(
WITH now_held AS (
    SELECT h.reason, h.opened_at, CASE WHEN h.ends_at < '9999-01-01Z' THEN h.ends_at END AS ends_at FROM tapline.hold h
    WHERE h.closed_at IS NULL AND (h.ends_at IS NULL OR h.ends_at > clock_timestamp())
    ORDER BY h.hold_id LIMIT 1)
SELECT json_build_object(
    'status', CASE WHEN EXISTS (SELECT FROM now_held) THEN 'maintenance' ELSE 'open' END,
    'maintenance', (SELECT json_build_object('reason', reason,
        'since', to_char(opened_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
        'until', to_char(ends_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')) FROM now_held),
    'planned', (SELECT value::json FROM tapline.setting WHERE key = 'planned_window'
        AND coalesce(nullif(value::json ->> 'until', '')::timestamptz > clock_timestamp(), true)))
)sql"};

/// Questions that may wait for a thread; one more is told to come back.
constexpr int max_waiting_hellos = 1'000;
/// An agent gives up after 30 s. The server's limits on requests bound the length of this queue.
constexpr std::chrono::seconds max_turn_wait{5};
/// A revoked device is refused this much later at the most; hello always asks.
constexpr std::chrono::milliseconds standing_lifetime{5'000};
constexpr std::size_t max_standings = 20'000;

/// Counts down at the end of a scope.
class Waiting {
  public:
    explicit Waiting(std::atomic<int>& count) : count_(count) { ++count_; }

    ~Waiting() { --count_; }

    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

  private:
    std::atomic<int>& count_;
};

wire::Outcome<wire::Enrolled> with_roots_recorded(
    pg::Session& session, wire::Outcome<wire::Enrolled> outcome
) {
    if (outcome) {
        fleet::record_issued(session, *outcome);
    }
    return outcome;
}

}  // namespace

PgBackend::PgBackend(settle::Settler& settler, PgBackendOptions options)
    : settler_(settler),
      options_(std::move(options)),
      heartbeats_(std::bind_front(&PgBackend::store_heartbeats, this)),
      turns_(options_.hello_sessions),
      readiness_(options_.database_url, options_.schema_check),
      threads_(options_.hello_sessions) {}

PgBackend::~PgBackend() {
    threads_.join();
}

asio::awaitable<settle::Outcome> PgBackend::pours(std::string controller, wire::Batch batch) {
    return settler_.settle(std::move(controller), std::move(batch));
}

template <typename Result, typename Work>
asio::awaitable<wire::Outcome<Result>> PgBackend::ask(std::string what, Work work) {
    if (waiting_ >= max_waiting_hellos) {
        co_return std::unexpected(not_ready());
    }
    const Waiting waiting(waiting_);
    const unsigned failures = failed_connects_;
    const MonoTime until = clock_.now_mono() + max_turn_wait;
    auto job = [this, failures, until, what = std::move(what), work = std::move(work)]() mutable {
        // Otherwise each request in the queue would wait for a silent or slow server in its turn.
        if (failed_connects_ != failures || clock_.now_mono() > until) {
            return wire::Outcome<Result>(std::unexpect, not_ready());
        }
        return with_session<Result>(what, work);
    };
    co_return co_await run_on(threads_.get_executor(), std::move(job));
}

template <typename Result, typename Work>
asio::awaitable<wire::Outcome<Result>> PgBackend::ask_in_turn(std::string what, Work work) {
    const unsigned failures = failed_connects_;
    const bool entered = co_await turns_.enter(std::chrono::steady_clock::now() + max_turn_wait);
    if (!entered) {
        co_return std::unexpected(too_many_requests(max_turn_wait));
    }
    const Inside inside(turns_);
    if (failed_connects_ != failures) {
        co_return std::unexpected(not_ready());
    }
    co_return co_await ask<Result>(std::move(what), std::move(work));
}

template <typename Result, typename Work>
wire::Outcome<Result> PgBackend::with_session(const std::string& what, Work& work) {
    try {
        auto session = take_session();
        wire::Outcome<Result> outcome = work(*session);
        give_back(std::move(session));
        return outcome;
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::unreachable && failure.kind() != ErrorKind::pg) {
            throw;
        }
        if (failure.code() == "connect_failed") {
            ++failed_connects_;
        }
        // A server that went away took the idle sessions with it; the next request gets a new one.
        const std::lock_guard lock(mutex_);
        sessions_.clear();
        spdlog::warn("{}: {}", printable(what), printable_message(failure.what()));
        return std::unexpected(not_ready());
    }
}

asio::awaitable<wire::Outcome<wire::HelloReply>> PgBackend::hello(fleet::HelloRequest request) {
    const std::string what = "hello of " + request.hello.controller;
    auto work = [this, request = std::move(request)](pg::Session& session) {
        return hellos_.answer(session, request, served_trust());
    };
    co_return co_await ask_in_turn<wire::HelloReply>(what, std::move(work));
}

asio::awaitable<HeartbeatOutcome> PgBackend::heartbeat(fleet::HelloRequest request) {
    if (!hellos_.is_repetition(request, served_trust())) {
        co_return std::nullopt;
    }
    const auto interval = heartbeat_group_interval(hellos_.size(), options_.max_requests);
    co_return co_await heartbeats_.submit(std::move(request), interval);
}

asio::awaitable<HeartbeatGrouper::Stored> PgBackend::store_heartbeats(
    std::vector<fleet::HelloRequest> requests
) {
    auto work = [this, requests = std::move(requests)](pg::Session& session) {
        return hellos_.answer_heartbeats(session, requests, served_trust());
    };
    // They take no turn, because an agent sends no pour before its heartbeat is answered.
    co_return co_await ask<fleet::HeartbeatReplies>("heartbeats", std::move(work));
}

asio::awaitable<wire::Outcome<wire::EpochGrant>> PgBackend::epoch(
    std::string controller, std::string journal_id, wire::EpochRequest request
) {
    const std::string what = "epoch for " + controller;
    auto work = [controller = std::move(controller),
                 journal_id = std::move(journal_id),
                 request = std::move(request)](pg::Session& session) {
        return fleet::ask_epoch(session, controller, journal_id, request);
    };
    co_return co_await ask_in_turn<wire::EpochGrant>(what, std::move(work));
}

asio::awaitable<wire::Outcome<fleet::Standing>> PgBackend::admit(fleet::Caller caller, bool fresh) {
    const auto known = fresh ? std::nullopt : remembered(caller);
    if (known) {
        co_return *known;
    }
    auto work = [this, caller](pg::Session& session) {
        const auto standing = fleet::admit(session, caller);
        remember(caller, standing);
        return standing;
    };
    co_return co_await ask<fleet::Standing>("standing of " + caller.name, std::move(work));
}

asio::awaitable<wire::Outcome<wire::Enrolled>> PgBackend::enroll(
    wire::EnrollRequest request, std::string address
) {
    const auto by = issuer();
    if (!by) {
        co_return std::unexpected(no_authority());
    }
    const std::string what = "enrolling from " + address;
    auto work =
        [by, request = std::move(request), address = std::move(address)](pg::Session& session) {
            return with_roots_recorded(session, fleet::enroll(session, *by, request, address));
        };
    co_return co_await ask_in_turn<wire::Enrolled>(what, std::move(work));
}

asio::awaitable<wire::Outcome<wire::Enrolled>> PgBackend::renew(
    fleet::Caller caller, wire::RenewRequest request
) {
    const auto by = issuer();
    if (!by) {
        co_return std::unexpected(no_authority());
    }
    const std::string what = "renewal of " + caller.name;
    auto work = [by, caller = std::move(caller), request = std::move(request)](pg::Session& session
                ) {
        return with_roots_recorded(session, fleet::renew(session, *by, caller, request));
    };
    co_return co_await ask_in_turn<wire::Enrolled>(what, std::move(work));
}

asio::awaitable<wire::Outcome<bool>> PgBackend::findings(
    std::string controller, wire::Findings found
) {
    const std::string what = "findings of " + controller;
    auto work = [controller = std::move(controller), found = std::move(found)](pg::Session& session
                ) { return fleet::store_findings(session, controller, found); };
    co_return co_await ask_in_turn<bool>(what, std::move(work));
}

asio::awaitable<wire::Outcome<wire::RevisionFile>> PgBackend::revision_file(std::string id) {
    const std::string what = "journal revision " + id;
    auto work = [id = std::move(id)](pg::Session& session) -> wire::Outcome<wire::RevisionFile> {
        if (revision::is_revision_id(id)) {
            if (auto text = rollout::read_published_file(session, id)) {
                return wire::RevisionFile{id, std::move(*text)};
            }
        }
        return std::unexpected(unknown_revision(id));
    };
    co_return co_await ask_in_turn<wire::RevisionFile>(what, std::move(work));
}

void PgBackend::use(std::shared_ptr<const fleet::Issuer> issuer) {
    const std::lock_guard lock(mutex_);
    options_.issuer = std::move(issuer);
}

void PgBackend::use_roots(const fleet::ServedTrust& served) {
    const std::lock_guard lock(mutex_);
    served_trust_ = served;
    // `devices` must show who lacks a new root even if no device says hello.
    asio::post(threads_, [this] {
        try {
            auto session = take_session();
            fleet::record_served(*session, served_trust());
            give_back(std::move(session));
        } catch (const Error& failure) {
            spdlog::warn("recording the roots: {}", printable_message(failure.what()));
        }
    });
}

fleet::ServedTrust PgBackend::served_trust() {
    const std::lock_guard lock(mutex_);
    return served_trust_;
}

std::shared_ptr<const fleet::Issuer> PgBackend::issuer() {
    const std::lock_guard lock(mutex_);
    return options_.issuer;
}

std::optional<fleet::Standing> PgBackend::remembered(const fleet::Caller& caller) {
    const std::lock_guard lock(mutex_);
    const auto found = standings_.find(caller.fingerprint);
    const bool good = found != standings_.end() && found->second.until > clock_.now_mono();
    return good ? std::optional(found->second.standing) : std::nullopt;
}

void PgBackend::remember(const fleet::Caller& caller, fleet::Standing standing) {
    const std::lock_guard lock(mutex_);
    if (standings_.size() >= max_standings) {
        standings_.clear();
    }
    const Remembered entry{standing, clock_.now_mono() + standing_lifetime};
    standings_.insert_or_assign(caller.fingerprint, entry);
}

asio::awaitable<wire::Outcome<std::string>> PgBackend::status() {
    auto work = [](pg::Session& session) {
        return std::string(session.exec(find_status)[0].text(0));
    };
    co_return co_await ask<std::string>("status", std::move(work));
}

asio::awaitable<std::optional<wire::Problem>> PgBackend::obstacle() {
    if (!settler_.ready()) {
        co_return not_ready();
    }
    co_return co_await readiness_.obstacle();
}

std::unique_ptr<pg::Session> PgBackend::take_session() {
    std::unique_ptr<pg::Session> idle;
    {
        const std::lock_guard lock(mutex_);
        if (!sessions_.empty()) {
            idle = std::move(sessions_.back());
            sessions_.pop_back();
        }
    }
    // A restore or a restart has ended idle sessions, and libpq learns that only by using one.
    if (idle && idle->is_alive()) {
        return idle;
    }
    pg::ConnectOptions options;
    options.url = options_.database_url;
    options.application_name = "tapline hello";
    return std::make_unique<pg::Session>(options);
}

void PgBackend::give_back(std::unique_ptr<pg::Session> session) {
    const std::lock_guard lock(mutex_);
    sessions_.push_back(std::move(session));
}

}  // namespace tapline::gateway
