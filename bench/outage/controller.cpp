#include "bench/outage/controller.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/pours/batch_builder.hpp"
#include "agent/sync/syncer.hpp"
#include "bench/lab/bar.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/fleet/hello.hpp"
#include "central/ingest/gateway/pace.hpp"

namespace tapline::bench {

namespace {

namespace asio = boost::asio;
using std::chrono::milliseconds;

constexpr const char* simulated_version = "bench";
constexpr const char* simulated_revision = "j0001";
constexpr const char* simulated_host = "127.0.0.1";

const sync::SyncOptions& agent_defaults() {
    static const sync::SyncOptions defaults{};
    return defaults;
}

}  // namespace

SimulatedController::SimulatedController(
    int tap, FleetRun& shared, pg::Session& session, const fleet::Issuer& issuer
)
    : tap_(tap),
      fleet_(shared),
      random_(static_cast<std::uint64_t>(tap)),
      name_(fmt::format("tap-{}", tap)),
      journal_id_(uuid4(random_)),
      boot_{uuid4(random_), 1, true, {}},
      backoff_(agent_defaults().backoff, random_()) {
    const auto key = pki::Key::generate();
    const auto invitation = fleet::invite(session, name_, {tap}, std::chrono::hours(1), "bench");
    const wire::EnrollRequest request{invitation.code, pki::Request::make(key), simulated_version};
    const auto enrolled = fleet::enroll(session, issuer, request, simulated_host).value();
    trust_.roots = pki::root_ids(issuer.roots);
    trust_.issuer = trust_.roots.front();
    server_check_.host = simulated_host;
    server_check_.roots.push_back(pki::Certificate::from_pem(issuer.roots));
    tls_ = sync::make_client_context(
        {key.pem(), enrolled.certificate, issuer.roots, {}}, server_check_
    );
    greet_directly(session);
}

std::chrono::seconds SimulatedController::greet_directly(pg::Session& session) const {
    const auto answer =
        fleet::hello(session, name_, compose_hello(), gateway::PaceRules().per_second);
    return std::chrono::seconds(answer.value().directives.return_s.value());
}

wire::Hello SimulatedController::compose_hello() const {
    wire::Hello hello;
    hello.agent_version = simulated_version;
    hello.controller = hello.fingerprint = name_;
    hello.journal_id = journal_id_;
    hello.revision = hello.oldest_unacked_revision = simulated_revision;
    hello.acked_through = hello.acked_before = acked_;
    hello.acked_hash = acked_hash_;
    hello.max_seq = std::ssize(poured_at_);
    hello.depth = hello.max_seq - acked_;
    hello.free_bytes = 8'000'000'000;
    hello.clock = {clock_.now_utc().time_since_epoch().count(), boot_.boot_id};
    hello.user_revisions.emplace();
    hello.trust = trust_;
    return hello;
}

wire::Batch SimulatedController::next_batch() const {
    journal::BatchBuilder builder(acked_, acked_hash_, batch_size_.limits());
    for (Seq seq = acked_ + 1; seq <= std::ssize(poured_at_); ++seq) {
        if (!builder.add(chain_pour(tap_, seq, poured_at_[static_cast<std::size_t>(seq - 1)]))) {
            break;
        }
    }
    wire::Batch batch = builder.finish().value();
    batch.revision = simulated_revision;
    batch.acked_before = acked_;
    batch.clock = {clock_.now_utc().time_since_epoch().count(), boot_.boot_id};
    const UtcTime booted = fleet_.outage_end - fleet_.outage - std::chrono::hours(1);
    batch.boots.push_back(boot_);
    batch.boots.back().observed = wire::ObservedRows{
        std::ssize(poured_at_), {}, booted.time_since_epoch().count(), batch.clock.utc_ms};
    return batch;
}

milliseconds SimulatedController::time_between_pours() {
    // The largest pour takes nearly this long, and a tap's pours don't overlap.
    constexpr double shortest_ms = 12'000;
    std::exponential_distribution<double> idle_ms(
        1 / (3'600'000.0 / fleet_.pours_per_hour - shortest_ms)
    );
    return milliseconds(static_cast<std::int64_t>(shortest_ms + idle_ms(random_)));
}

// A pour keeps its scheduled time, so a delay in this process counts as latency too.
void SimulatedController::pour_until(UtcTime now) {
    for (; next_pour_ <= now; next_pour_ += time_between_pours()) {
        poured_at_.push_back(next_pour_);
    }
}

// As Syncer::pause_before_retry().
milliseconds SimulatedController::retry_pause(UtcTime now, sync::RetryCost cost) {
    failing_since_ = failing_since_.value_or(now);
    const milliseconds rest = backoff_.next();
    const auto room = std::max(milliseconds(0), agent_defaults().backoff.cap - rest);
    return rest + sync::outage_pause(now - *failing_since_, cost, room);
}

UtcTime SimulatedController::replay_outage(std::chrono::seconds return_spread) {
    UtcTime next_try = fleet_.outage_end - fleet_.outage;
    next_pour_ = next_try + time_between_pours();
    pour_until(fleet_.outage_end);
    if (fleet_.at_once) {
        return fleet_.outage_end;
    }
    backoff_.return_within(return_spread);
    backoff_.worked();
    // The outage may be noticed by a lost batch, which makes the next ones smaller.
    if (next_try + milliseconds(random_() % 60'000) >
        (poured_at_.empty() ? next_pour_ : poured_at_.front())) {
        batch_size_.lost(1);
    }
    while (next_try < fleet_.outage_end) {
        next_try += retry_pause(next_try, sync::RetryCost::low);
    }
    return next_try;
}

milliseconds SimulatedController::obey(const wire::Problem& problem) {
    if (sync::advise(problem) != sync::Step::retry) {
        throw Error(
            ErrorKind::data,
            problem.code,
            fmt::format("central answered {} with {}: {}", name_, problem.code, problem.detail)
        );
    }
    ++fleet_.retries[problem.code];
    failing_since_.reset();
    return backoff_.next(problem.retry_after.value_or(std::chrono::seconds(0)));
}

asio::awaitable<milliseconds> SimulatedController::greet(sync::Client* client) {
    wire::Hello hello = compose_hello();
    const std::int64_t sent_ms = hello.clock.utc_ms;
    const auto answer = co_await client->hello(std::move(hello), agent_defaults().request_deadline);
    if (!answer) {
        co_return obey(answer.error());
    }
    const auto& reply = *answer;
    const UtcTime now = clock_.now_utc();
    const std::int64_t error_ms = (now.time_since_epoch().count() - sent_ms) / 2 + 1;
    boot_.exchange =
        wire::ClockExchange{reply.server_utc_ms - sent_ms - error_ms, error_ms, sent_ms + error_ms};
    backoff_.return_within(std::chrono::seconds(reply.directives.return_s.value_or(0)));
    failing_since_.reset();
    // Like the agent's, each journal's heartbeat has a phase of its own.
    const milliseconds period = std::chrono::seconds(reply.directives.heartbeat_s);
    next_hello_ = now + period - (now.time_since_epoch() + milliseconds(tap_) * 7'919) % period;
    co_return milliseconds(0);
}

asio::awaitable<milliseconds> SimulatedController::send(sync::Client* client) {
    const wire::Batch batch = next_batch();
    const MonoTime sent_at = clock_.now_mono();
    wire::Outcome<wire::Ack> answer;
    try {
        answer = co_await client->pours(
            sync::pours_target(journal_id_, 1),
            wire::encode(batch),
            agent_defaults().request_deadline
        );
    } catch (const Error&) {
        batch_size_.lost(std::ssize(batch.rows));
        throw;
    }
    if (!answer) {
        co_return obey(answer.error());
    }
    batch_size_.acked(std::ssize(batch.rows), clock_.now_mono() - sent_at);
    backoff_.worked();
    acked_hash_ = batch.hash;
    record_ack(batch.last_seq);
    co_return milliseconds(0);
}

void SimulatedController::record_ack(Seq through) {
    const UtcTime now = clock_.now_utc();
    for (; acked_ < through; ++acked_, ++fleet_.acked_pours) {
        const UtcTime poured = poured_at_[static_cast<std::size_t>(acked_)];
        const auto waited_ms = static_cast<double>((now - poured).count());
        if (fleet_.all_caught_up && poured > *fleet_.all_caught_up) {
            fleet_.steady_ms.push_back(waited_ms);
        } else if (caught_up_) {
            fleet_.live_ms.push_back(waited_ms);
        } else if (poured > fleet_.outage_end) {
            fleet_.behind_backlog_ms.push_back(waited_ms);
        }
    }
}

asio::awaitable<void> SimulatedController::run(int port, std::chrono::seconds return_spread) {
    const auto seconds_after_outage = [this](UtcTime time) {
        return std::chrono::duration<double>(time - fleet_.outage_end).count();
    };
    trust_.address = fmt::format("https://{}:{}", simulated_host, port);
    sync::TransportTrust trust;
    trust.context = tls_;
    sync::HttpsTransport transport(sync::parse_central_url(trust_.address), {}, trust);
    sync::Client client(transport, name_, simulated_version);
    const UtcTime first_try = replay_outage(return_spread);
    fleet_.first_try_s.push_back(seconds_after_outage(std::max(first_try, clock_.now_utc())));
    milliseconds pause = first_try - clock_.now_utc();
    while (!fleet_.measured || acked_ < std::ssize(poured_at_)) {
        if (pause.count() > 0) {
            co_await clock_.sleep(std::exchange(pause, milliseconds(0)));
        }
        const UtcTime now = clock_.now_utc();
        pour_until(now);
        try {
            if (now >= next_hello_) {
                pause = co_await greet(&client);
            } else if (acked_ < std::ssize(poured_at_)) {
                pause = co_await send(&client);
            } else if (!caught_up_) {
                caught_up_ = true;
                fleet_.caught_up_s.push_back(seconds_after_outage(now));
            } else {
                static_cast<void>(co_await wake_.wait(std::min(next_hello_, next_pour_) - now));
            }
        } catch (const Error& failure) {
            if (failure.kind() != ErrorKind::unreachable) {
                throw;
            }
            ++fleet_.retries[failure.code()];
            next_hello_ = now;
            pause = retry_pause(
                clock_.now_utc(),
                sync::is_handshake_failure(failure) ? sync::RetryCost::high : sync::RetryCost::low
            );
        }
    }
}

void SimulatedController::add_pours_to(PourTotals& totals) const {
    Seq seq = 0;
    for (const UtcTime poured : poured_at_) {
        totals.add(chain_pour(tap_, ++seq, poured));
    }
}

}  // namespace tapline::bench
