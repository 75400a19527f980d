#include "agent/endpoint/run.hpp"

#include <csignal>
#include <cstdlib>

#include <malloc.h>
#include <sys/mman.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "agent/endpoint/server.hpp"
#include "common/spdlog.hpp"
#include "common/system/notify.hpp"
#include "common/system/secret_file.hpp"

namespace asio = boost::asio;

namespace tapline::endpoint {

namespace {

constexpr std::chrono::seconds shutdown_limit{8};
constexpr std::chrono::milliseconds shutdown_poll{1};

asio::awaitable<void> feed_watchdog(const Notifier& notifier, Clock& clock) {
    while (const auto period = notifier.watchdog_period()) {
        notifier.alive();
        co_await clock.sleep(*period);
    }
}

/// Goes on accepting meanwhile, because no successor starts before this process has ended.
asio::awaitable<void> exit_when_idle(
    const Server& server, const Routes& routes, const DiskWorker& disk, Clock& clock
) {
    const MonoTime deadline = clock.now_mono() + shutdown_limit;
    while (!(server.idle() && routes.idle() && disk.idle()) && clock.now_mono() < deadline) {
        co_await clock.sleep(shutdown_poll);
    }
    // Destructors would wait for a stalled disk or name lookup.
    std::_Exit(0);
}

}  // namespace

void run(const Settings& settings, const Environment& environment) {
    forbid_core_dumps();  // A dump would contain the tap's token.
    std::signal(SIGPIPE, SIG_IGN);
    ::mallopt(M_ARENA_MAX, 1);  // NOLINT(concurrency-mt-unsafe): there is one thread so far
    // Code that has run stays in memory and is never read from the SD card again. The unit allows
    // this; elsewhere the endpoint works without it.
    ::mlockall(MCL_CURRENT | MCL_ONFAULT);

    asio::io_context io(1);
    asio::signal_set signals(io, SIGTERM, SIGINT);
    auto listener = open_listener(io.get_executor(), settings, environment);
    spdlog::info(
        "listening on port {} for the backend {}",
        listener.local_endpoint().port(),
        settings.backend.text
    );
    SystemClock clock;
    const Notifier notifier(environment);
    DiskWorker disk(settings.journals, clock);
    Routes routes(io.get_executor(), settings, disk, clock);
    Server server(std::move(listener), routes, clock);
    signals.async_wait([&](const boost::system::error_code&, int) {
        notifier.stopping();
        asio::co_spawn(io, exit_when_idle(server, routes, disk, clock), rethrow_failure);
    });
    asio::co_spawn(io, server.accept_connections(), rethrow_failure);
    asio::co_spawn(io, feed_watchdog(notifier, clock), rethrow_failure);
    notifier.ready();
    try {
        io.run();
    } catch (const std::exception& error) {
        spdlog::critical("internal error: {}", error.what());
    }
    std::_Exit(exit_code(ErrorKind::bug));
}

}  // namespace tapline::endpoint
