// The part of the syncer that looks for damage and has it mended (docs/salvage.md).
#include <algorithm>
#include <utility>

#include "agent/sync/syncer.hpp"
#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/run_on.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

/// The room is looked at before anything is written.
constexpr std::chrono::milliseconds look_for_room = 60s;

}  // namespace

bool Syncer::looks_odd(const Error& failure) {
    // Two files in one may look like anything.
    if (!open_ && failure.code() != "not_adopted" && std::exchange(was_swapped_, false)) {
        return true;
    }
    // A statement that always worked, a table that was known: a bit of the schema's text may have
    // flipped.
    const bool schema = failure.code() == "sqlite" || failure.code() == "unknown_shape";
    const auto now = clock_.now_mono();
    if (!schema || (look_not_before_ && now < *look_not_before_)) {
        return false;
    }
    look_not_before_ = now + options_.mending.again_after;
    return true;
}

asio::awaitable<std::string> Syncer::look_for_damage() {
    std::string found;
    if (!options_.mending.check) {
        co_return found;
    }
    try {
        auto job = [&mending = options_.mending] { return mending.check(); };
        found = co_await run_on(options_.mending.thread, job);
    } catch (const Error& failure) {
        // The rounds meet the same trouble and report it.
        spdlog::debug("{}: no check: {}", options_.file, printable(failure.what()));
    }
    co_return found;
}

asio::awaitable<void> Syncer::run_checks() {
    while (!stopping_) {
        const auto now = clock_.now_mono();
        if (!open_ || !options_.mending.check || now < check_at_) {
            auto pause = forever;
            if (now < check_at_) {
                pause = std::min(pause, check_at_ - now);
            }
            static_cast<void>(co_await check_.wait(pause));
            continue;
        }
        check_at_ = now + options_.mending.check_period;
        const auto next = check_at_;
        const std::string found = co_await look_for_damage();
        // Another opening asks for a check of its own.
        if (!found.empty() && open_ && check_at_ == next) {
            damage_ = found;
            rows_.notify();
        }
    }
}

/// Pours wait in the file meanwhile: what SQLite can still read of it may leave some out.
asio::awaitable<void> Syncer::mend(Error damage) {
    complain(SyncState::damaged, mend_failure_.value_or(damage));
    progress_.step("mend the journal", options_.mending.limit);
    open_ = false;
    hello_due_ = true;
    unwritten_.reset();
    damage_.clear();
    upkeep_.closed();
    co_await store_.close();
    const auto now = clock_.now_mono();
    const bool may_try = options_.mending.run && (!mend_not_before_ || now >= *mend_not_before_);
    if (may_try) {
        bool missing = false;
        mend_failure_.reset();
        mend_not_before_ = now + options_.mending.again_after;
        try {
            auto job = [&mending = options_.mending] { return mending.run(); };
            const std::string done = co_await run_on(options_.mending.thread, job);
            spdlog::warn("{}: {}", options_.file, printable(done));
        } catch (const Error& caught) {
            // Its -wal waits for somebody to put the file back: at once then.
            missing = caught.code() == "no_such_file";
            mend_failure_ = missing ? std::nullopt : std::optional(caught);
            if (caught.kind() == ErrorKind::storage_full) {
                mend_not_before_ = now + look_for_room;
            }
        }
        if (missing) {
            mend_not_before_.reset();
        } else if (!mend_failure_) {
            co_return;
        } else {
            complain(SyncState::damaged, *mend_failure_);
        }
    }
    co_await pause(storage_backoff_.next());
}

}  // namespace tapline::sync
