// The part of the syncer that has the file itself worked on: checked and salvaged
// (docs/salvage.md), upgraded once central is ready, or downgraded after a newer agent.
#include <algorithm>
#include <utility>

#include "agent/sync/syncer.hpp"
#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

/// The room is looked at before anything is written.
constexpr std::chrono::milliseconds look_for_room = 60s;
/// How long central may still answer for a file that was replaced. Its ack spares a copy.
constexpr std::chrono::milliseconds last_answer_patience = 1s;
constexpr std::chrono::milliseconds tap_migration_pause = 1s;

}  // namespace

bool Syncer::looks_odd(const Error& failure) {
    // Two files in one may look like anything.
    if (states_.is(FileState::suspect) && failure.code() != "not_adopted" &&
        failure.code() != "companion_removed") {
        states_.on(SyncEvent::suspect_checked);
        return true;
    }
    // A statement that always worked, a table that was known: a bit of the schema's text may have
    // flipped.
    const bool schema = failure.code() == "sqlite" || failure.code() == "unknown_shape";
    const auto now = clock_.now_mono();
    if (!schema || now < odd_check_at_) {
        return false;
    }
    odd_check_at_ = now + options_.mending.again_after;
    return true;
}

asio::awaitable<std::string> Syncer::look_for_damage() {
    std::string found;
    if (!options_.mending.check) {
        co_return found;
    }
    try {
        if (states_.has_file()) {
            // The check opens the path, which would be another file than the one that we serve.
            auto ask = [](journal::Journal& journal) { return journal.is_displaced(); };
            const bool displaced = co_await store_.with(ask);
            if (displaced) {
                co_return found;
            }
        }
        auto job = [&mending = options_.mending] { return mending.check(); };
        found = co_await run_on(options_.mending.thread, job);
    } catch (const Error& failure) {
        // The rounds meet the same trouble and report it.
        spdlog::debug(
            "{}: the damage check could not run: {}", options_.file, printable(failure.what())
        );
    }
    co_return found;
}

asio::awaitable<void> Syncer::end_request_of_old_file() {
    static_cast<void>(co_await check_.wait(last_answer_patience));
    if (states_.running() && states_.is(FileState::replaced)) {
        options_.reopening.abandon_request();
    }
}

asio::awaitable<void> Syncer::run_checks() {
    while (states_.running()) {
        if (states_.is(FileState::replaced) && options_.reopening.abandon_request) {
            co_await end_request_of_old_file();
            continue;
        }
        const auto now = clock_.now_mono();
        if (!states_.has_file() || !options_.mending.check || now < check_at_) {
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
        if (!found.empty() && states_.has_file() && check_at_ == next) {
            damage_ = found;
            rows_.notify();
        }
    }
}

/// Pours wait in the file meanwhile: what SQLite can still read of it may leave some out.
asio::awaitable<void> Syncer::mend(Error damage) {
    complain(SyncState::damaged, salvage_.failure.value_or(damage));
    progress_.step("mend the journal", options_.mending.limit);
    damage_.clear();
    co_await close_file();
    const auto now = clock_.now_mono();
    const bool may_try = options_.mending.run && now >= salvage_.not_before;
    if (may_try) {
        bool missing = false;
        salvage_.failure.reset();
        salvage_.not_before = now + options_.mending.again_after;
        try {
            auto job = [&mending = options_.mending] { return mending.run(); };
            const std::string done = co_await run_on(options_.mending.thread, job);
            spdlog::warn("{}: {}", options_.file, printable(done));
        } catch (const Error& caught) {
            // Its -wal waits for somebody to put the file back: at once then.
            missing = caught.code() == "no_such_file";
            salvage_.failure = missing ? std::nullopt : std::optional(caught);
            if (caught.kind() == ErrorKind::storage_full) {
                salvage_.not_before = now + look_for_room;
            }
        }
        if (missing) {
            salvage_.not_before = now;
            const std::chrono::milliseconds rest =
                std::min(storage_backoff_.next(), options_.reopen_pause);
            co_await pause(rest);
        }
        if (!salvage_.failure) {
            co_return;
        }
        complain(SyncState::damaged, *salvage_.failure);
    }
    co_await pause(storage_backoff_.next());
}

asio::awaitable<std::optional<Error>> Syncer::take_table_back(Error unknown) {
    progress_.step("take the table back", options_.mending.limit);
    co_await close_file();
    bool taken = false;
    try {
        auto job = [&mending = options_.mending] { return mending.take_back(); };
        taken = co_await run_on(options_.mending.thread, job);
    } catch (const Error& caught) {
        unknown = caught;
    }
    if (taken) {
        co_await pause(busy_pause);
    } else if (unknown.kind() == ErrorKind::storage_busy) {
        complain(SyncState::refused, unknown);
        co_await pause(tap_migration_pause);
    } else {
        co_return unknown;
    }
    co_return std::nullopt;
}

asio::awaitable<void> Syncer::heed(
    std::string central, std::string minimum, std::optional<wire::UserRevisionDirectives> user
) {
    auto taking = take_order(user ? user->order : std::nullopt);
    co_await std::move(taking);
    const Raising& raising = options_.raising;
    if (!raising.run) {
        co_return;
    }
    auto work = [&raising, central, minimum, user](journal::Journal& journal) {
        // Both this and a migration go by the path, whose directory may be gone.
        const bool at_its_path = !journal.is_displaced();
        if (at_its_path) {
            raising.remember(central, minimum, user);
        }
        return at_its_path;
    };
    const bool in_place = co_await store_.with(work);
    const bool may_try = in_place && clock_.now_mono() >= migration_.not_before;
    std::string target = raising.target(status_.revision, central);
    if (target.empty() || !may_try || !states_.running()) {
        co_return;
    }
    co_await raise(std::move(target));
}

/// Whatever comes of it, the journal is opened again and says hello as what it is then.
asio::awaitable<void> Syncer::raise(std::string target) {
    co_await write_down();
    spdlog::info(
        "{}: upgrading {} -> {}, central is ready", options_.file, status_.revision, target
    );
    co_await close_file();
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
        migration_.not_before = clock_.now_mono() + options_.raising.again_after;
        complain(status_.state, *failure);
    }
}

/// Until it is open again a tap of newer releases refuses its next guest.
asio::awaitable<void> Syncer::lower(Error newer) {
    const bool may_try = options_.raising.lower && clock_.now_mono() >= migration_.not_before;
    if (may_try) {
        complain(SyncState::refused, newer);
        progress_.step("step the journal down", options_.raising.limit);
        migration_.failure.reset();
        try {
            auto job = [&raising = options_.raising] { return raising.lower(); };
            const std::string revision = co_await run_on(options_.raising.thread, job);
            spdlog::warn(
                "{}: downgraded to {}, the newest revision that this agent knows",
                options_.file,
                revision
            );
        } catch (const Error& caught) {
            migration_.failure = caught;
            migration_.not_before = clock_.now_mono() + options_.raising.again_after;
        }
        if (!migration_.failure) {
            co_return;
        }
    }
    complain(SyncState::refused, migration_.failure.value_or(newer));
    co_await pause(options_.reopen_pause);
}

}  // namespace tapline::sync
