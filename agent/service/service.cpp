#include "agent/service/service.hpp"

#include <algorithm>
#include <csignal>
#include <random>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "common/counted.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::service {

namespace {

// Together less than the 5 s of docs/reference/service.md, which units and scripts count on.
constexpr std::chrono::milliseconds central_may_take = 2s;
constexpr std::chrono::milliseconds disk_may_take = 2s;
constexpr std::chrono::milliseconds all_may_take = 4500ms;
constexpr int exit_for_restart = 5;
// Below systemd's 90 s, after which it would kill a service that isn't ready.
constexpr std::chrono::milliseconds first_look_may_take = 60s;
constexpr std::chrono::milliseconds look_pause = 20ms;

void log_failure(const std::exception_ptr& failure) {
    try {
        std::rethrow_exception(failure);
    } catch (const std::exception& error) {
        spdlog::error("the agent is exiting: {}", error.what());
    }
}

}  // namespace

Service::Service(SettingsLoader loader, const LoadedSettings& first, const Environment& environment)
    : loader_(std::move(loader)),
      settings_(first.settings),
      notifier_(environment),
      status_file_(StatusFile::open(settings_.status_file, settings_.name, environment)),
      starts_(settings_.status_file, settings_.name, environment),
      watch_(storage_.get_executor()),
      signals_(io_, SIGTERM, SIGINT, SIGHUP),
      status_timer_(io_),
      watchdog_timer_(io_),
      shutdown_timer_(io_),
      settled_timer_(io_),
      ready_timer_(io_),
      history_(settings_.state_dir, clock_) {
    Access access = find_access(settings_, clock_);
    if (access.fault && !loader_.keeps_running()) {
        throw Error(*access.fault);
    }
    trust_ = std::move(access.trust);
    offline_ = std::move(access.fault);
    note_settings_fault(first.fault);
    pause_in_a_storm();
}

void Service::pause_in_a_storm() {
    first_pause_ = storm_pause(starts_.in_a_row(), settings_.backoff, std::random_device{}());
    if (first_pause_.count() > 0) {
        spdlog::warn(
            "the agent has started {} times in a row; central won't be contacted for {} ms",
            starts_.in_a_row(),
            first_pause_.count()
        );
    }
    settled_timer_.expires_after(settled_after);
    settled_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled) {
            starts_.mark_stable();
            history_.start_writing();
            first_pause_ = {};
        }
    });
}

int Service::run() {
    // The first start of a restart loop is recorded with its warning. The others spare the card.
    if (starts_.in_a_row() <= free_starts + 1) {
        history_.start_writing();
    }
    auto storage_work = asio::make_work_guard(storage_);
    std::thread storage([this] { storage_.run(); });
    watch_.start();
    if (trust_) {
        start_renewing();
    }
    converge();
    listen();
    watch_files();
    arm_watchdog();
    write_status();
    tell_ready(clock_.now_mono() + first_look_may_take);
    spdlog::info(
        "serving {} as {} to {}",
        counted(served_.size(), "journal"),
        trust_ ? trust_->renewer.identity().name : settings_.name,
        offline_ ? "nobody yet" : settings_.central
    );
    io_.run();
    asio::post(storage_, [this] { watch_.stop(); });
    storage_work.reset();
    storage.join();
    raising_.join();
    write_status();
    history_.finish(!failure_);
    if (failure_) {
        std::rethrow_exception(failure_);
    }
    spdlog::info("stopped");
    return exit_code_;
}

/// systemd starts the tap's program then (After=): whoever opens a journal first after a power cut
/// drops what stands behind a broken frame.
void Service::tell_ready(MonoTime limit) {
    if (has_looked_at_all() || clock_.now_mono() >= limit) {
        notifier_.ready();
        return;
    }
    ready_timer_.expires_after(look_pause);
    ready_timer_.async_wait([this, limit](const boost::system::error_code& cancelled) {
        if (!cancelled) {
            tell_ready(limit);
        }
    });
}

bool Service::has_looked_at_all() const {
    return std::all_of(served_.begin(), served_.end(), [](const Served& served) {
        const auto& status = served.syncer.status();
        const bool mending = status.state == sync::SyncState::damaged && !status.next_try;
        return served.ended || (!mending && (status.state != sync::SyncState::starting ||
                                             !status.journal_id.empty()));
    });
}

void Service::listen() {
    signals_.async_wait([this](const boost::system::error_code& cancelled, int number) {
        if (cancelled) {
            return;
        }
        if (number == SIGHUP) {
            reload();
            listen();
            return;
        }
        stop();
    });
}

void Service::stop() {
    spdlog::info("stopping");
    notifier_.stopping();
    last_resort_.arm(all_may_take);
    starts_.mark_stable();
    stopping_ = true;
    watchdog_timer_.cancel();
    status_timer_.cancel();
    settled_timer_.cancel();
    ready_timer_.cancel();
    for (auto& served : served_) {
        served.syncer.stop();
    }
    if (trust_) {
        trust_->renewer.stop();
    }
    shutdown_timer_.expires_after(central_may_take);
    shutdown_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled) {
            leave_without_answer();
        }
    });
    ended(nullptr);
}

/// What is on the wire may be stored or not: the next start asks central.
void Service::leave_without_answer() {
    spdlog::warn("central or the disk is not responding; stopping without an answer");
    // All are counted before the first begins: it may be done at once.
    leaving_ = std::count_if(served_.begin(), served_.end(), [](const Served& served) {
        return !served.ended;
    });
    if (leaving_ == 0) {
        io_.stop();
        return;
    }
    for (auto& served : served_) {
        if (!served.ended) {
            asio::co_spawn(io_, served.syncer.leave(), [this](const std::exception_ptr&) {
                if (--leaving_ == 0) {
                    io_.stop();
                }
            });
        }
    }
    shutdown_timer_.expires_after(disk_may_take);
    shutdown_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled) {
            io_.stop();
        }
    });
}

/// At once when the directory was put there anew; after some minutes when the journal couldn't be
/// written from the start on.
void Service::start_anew(const std::string& file) {
    if (stopping_) {
        return;
    }
    spdlog::warn(
        "{}: the agent is exiting, so that systemd starts a new agent that can write to this "
        "journal again",
        file
    );
    exit_code_ = exit_for_restart;
    stop();
}

void Service::ended(const std::exception_ptr& failure) {
    if (failure) {
        // Not one of ours: everything that can be expected is handled in the syncer's round.
        failure_ = failure;
        log_failure(failure);
        io_.stop();
        return;
    }
    if (stopping_ && all_ended()) {
        shutdown_timer_.cancel();
        signals_.cancel();
    }
}

bool Service::all_ended() const {
    const bool journals = std::all_of(served_.begin(), served_.end(), [](const Served& served) {
        return served.ended;
    });
    return journals && (!trust_ || trust_->ended);
}

}  // namespace tapline::service
