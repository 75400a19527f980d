#include "tests/sim/storm_central.hpp"

#include <boost/asio/co_spawn.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "tests/sim/database_clock.hpp"
#include "tests/sim/virtual_process.hpp"

namespace asio = boost::asio;

namespace tapline::test {

namespace {

pg::Session administrator() {
    return PgCluster::shared().connect("postgres");
}

}  // namespace

StormCentral::Instance::Instance(
    const std::string& url, Clock& clock, asio::io_context& io, gateway::RouteRules rules
)
    : backend(url, clock, io.get_executor()), routes(backend, io.get_executor(), rules, clock) {}

StormCentral::StormCentral(asio::io_context& io, Clock& clock, gateway::RouteRules rules)
    : io_(io), clock_(clock), rules_(rules), database_(template_with_virtual_time()) {
    set_up_database();
    // Replies to agents use this table's statistics, which autovacuum would renew at a real time.
    database_.connect().run("ALTER TABLE tapline.journal SET (autovacuum_enabled = off)");
}

StormCentral::~StormCentral() {
    if (!backup_.empty()) {
        administrator().run(fmt::format("DROP DATABASE IF EXISTS {} WITH (FORCE)", backup_));
    }
}

/// What hellos write may be lost with the server where commits aren't waited for; which of them is
/// a matter of real time, and a seed couldn't repeat it.
void StormCentral::set_up_database() {
    administrator().run(
        fmt::format("ALTER DATABASE {} SET synchronous_commit = on", database_.name())
    );
}

asio::awaitable<std::optional<http::Response>> StormCentral::handle(http::Request request) {
    const auto instance = instance_;
    if (!instance) {
        co_return std::nullopt;
    }
    auto handling = instance->routes.handle(std::move(request));
    http::Response response = co_await std::move(handling);
    if (!instance->alive) {
        co_return std::nullopt;
    }
    co_return response;
}

asio::awaitable<void> StormCentral::work(std::shared_ptr<Instance> instance) {
    auto running = instance->backend.run();
    co_await std::move(running);
}

void StormCentral::start() {
    instance_ = std::make_shared<Instance>(database_.url(), clock_, io_, rules_);
    bar::forget_rules();
    settle::watch_for_restore(session());
    instance_->backend.before_database([this] { update_database_time(); });
    instance_->backend.guess_uncertain(guess_uncertain);
    instance_->backend.drop_evidence_of(without_evidence);
    auto working = work(instance_);
    asio::co_spawn(io_, std::move(working), [](std::exception_ptr failure) {
        if (failure) {
            std::rethrow_exception(failure);
        }
    });
}

void StormCentral::update_database_time() {
    if (!session_) {
        session_.emplace(database_.connect());
    } else if (database_time_ == clock_.now_utc()) {
        return;
    }
    database_time_ = clock_.now_utc();
    set_database_time(*session_, database_time_);
}

pg::Session& StormCentral::session() {
    update_database_time();
    return *session_;
}

void StormCentral::crash(bool settles) {
    instance_->backend.crash(settles);
    instance_->alive = false;
    instance_.reset();
}

void StormCentral::back_up() {
    session_.reset();
    const auto name = database_.name() + "_backup";
    administrator().run(fmt::format("DROP DATABASE IF EXISTS {} WITH (FORCE)", name));
    administrator().run(create_database(name, database_.name()));
    backup_ = name;
    backup_time_ = clock_.now_utc();
}

void StormCentral::restore(bool record_gap) {
    session_.reset();
    administrator().run(fmt::format("DROP DATABASE {} WITH (FORCE)", database_.name()));
    administrator().run(create_database(database_.name(), backup_));
    set_up_database();
    if (record_gap) {
        settle::record_restore(session(), format_utc(backup_time_));
    }
}

void StormCentral::crash_postgres() {
    session_.reset();
    const RealTime real_time;
    // Heartbeats commit asynchronously. Which of them a crash loses would depend on real time.
    administrator().run("CHECKPOINT");
    PgCluster::shared().crash_and_restart();
}

void StormCentral::end_session() {
    administrator().query(
        "SELECT pg_terminate_backend($1::int, 5000)", instance_->backend.backend_pid()
    );
}

bool StormCentral::hold_on() {
    if (hold::current(session())) {
        return false;
    }
    hold::OpenOptions options;
    options.reason = "a storm";
    options.length = hold::longest;
    options.spread = std::chrono::seconds(0);
    options.despite_space = true;
    options.who = "simulation";
    static_cast<void>(hold::open(session(), options));
    return true;
}

void StormCentral::hold_off() {
    if (hold::current(session())) {
        static_cast<void>(hold::close(session(), "simulation"));
    }
}

void StormCentral::slow_down(int factor) {
    SimCosts costs;
    costs.hello *= factor;
    costs.group *= factor;
    costs.rows_per_ms = std::max<std::int64_t>(1, costs.rows_per_ms / factor);
    instance_->backend.costs(costs);
}

}  // namespace tapline::test
