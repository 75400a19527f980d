// The part of the syncer that raises its journal once central is ready for the next revision, and
// steps down one that a newer agent left.
#include <fmt/format.h>

#include "agent/sync/syncer.hpp"
#include "common/log.hpp"
#include "common/run_on.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

asio::awaitable<void> Syncer::heed(std::string central, std::string minimum) {
    const Raising& raising = options_.raising;
    if (!raising.run) {
        co_return;
    }
    auto work = [&raising, central, minimum](journal::Journal&) {
        raising.remember(central, minimum);
    };
    co_await store_.with(work);
    const bool may_try = !raise_not_before_ || clock_.now_mono() >= *raise_not_before_;
    std::string target = raising.target(status_.revision, central);
    if (target.empty() || !may_try || stopping_) {
        co_return;
    }
    co_await raise(std::move(target));
}

/// Whatever comes of it, the journal is opened again and says hello as what it is then.
asio::awaitable<void> Syncer::raise(std::string target) {
    co_await write_down();
    spdlog::info("{}: {} -> {}, central is ready", options_.file, status_.revision, target);
    upkeep_.closed();
    open_ = false;
    hello_due_ = true;
    unwritten_.reset();
    co_await store_.close();
    progress_.step("raise the journal", options_.raising.limit);
    std::optional<Error> failure;
    try {
        const Raising& raising = options_.raising;
        auto job = [&raising, target] { raising.run(target); };
        co_await run_on(raising.thread, job);
    } catch (const Error& caught) {
        failure = caught;
    }
    if (failure) {
        // The old shape is served on; a tap that is busy now may be quiet in an hour.
        raise_not_before_ = clock_.now_mono() + options_.raising.again_after;
        complain(status_.state, *failure);
    }
}

/// Until it is open again a tap of newer releases refuses its next guest.
asio::awaitable<void> Syncer::lower(Error newer) {
    const bool may_try =
        options_.raising.lower && (!raise_not_before_ || clock_.now_mono() >= *raise_not_before_);
    if (may_try) {
        complain(SyncState::refused, newer);
        progress_.step("step the journal down", options_.raising.limit);
        lower_failure_.reset();
        try {
            auto job = [&raising = options_.raising] { return raising.lower(); };
            const std::string revision = co_await run_on(options_.raising.thread, job);
            spdlog::warn(
                "{}: stepped down to {}, the highest of this agent", options_.file, revision
            );
        } catch (const Error& caught) {
            lower_failure_ = caught;
            raise_not_before_ = clock_.now_mono() + options_.raising.again_after;
        }
        if (!lower_failure_) {
            co_return;
        }
    }
    complain(SyncState::refused, lower_failure_.value_or(newer));
    co_await pause(options_.reopen_pause);
}

}  // namespace tapline::sync
