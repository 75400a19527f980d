#include "agent/sync/journal_health.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "agent/journal/file/mount.hpp"
#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

constexpr std::chrono::milliseconds maintenance_retry = 1h;
/// A card also fails under a running agent, and SQLite notices only the pages that it reads.
constexpr std::chrono::milliseconds first_damage_check = 10min;
constexpr std::chrono::milliseconds damage_check_period = 24h;
/// A salvage checks the free space before it writes, so such a retry is cheap.
constexpr std::chrono::milliseconds free_space_retry = 60s;
constexpr std::chrono::milliseconds card_check_period = 60s;
constexpr std::chrono::milliseconds tap_migration_pause = 1s;

}  // namespace

bool JournalHealth::suggests_damage(const Error& failure) {
    // Two files in one may look like anything.
    if (context_.states.is(FileState::suspect) && failure.code() != "not_adopted" &&
        failure.code() != "companion_removed") {
        context_.states.on(SyncEvent::suspect_checked);
        return true;
    }
    // A statement that always worked, a table that was known: a bit of the schema's text may have
    // flipped.
    const bool schema = failure.code() == "sqlite" || failure.code() == "unknown_shape";
    const auto now = context_.clock.now_mono();
    if (!schema || now < odd_check_at_) {
        return false;
    }
    odd_check_at_ = now + maintenance_retry;
    return true;
}

asio::awaitable<std::string> JournalHealth::find_damage() {
    std::string found;
    try {
        if (context_.states.has_file()) {
            // The check opens the path, which would be another file than the one that we serve.
            auto ask = [](journal::Journal& journal) { return journal.is_displaced(); };
            const bool displaced = co_await context_.store.with(ask);
            if (displaced) {
                co_return found;
            }
        }
        auto job = [this] { return context_.maintenance.find_damage(); };
        found = co_await run_on(context_.maintenance.thread(), job);
    } catch (const Error& failure) {
        // The rounds meet the same trouble and report it.
        spdlog::debug(
            "{}: the damage check could not run: {}",
            context_.options.file,
            printable(failure.what())
        );
    }
    co_return found;
}

asio::awaitable<void> JournalHealth::run() {
    while (context_.states.running()) {
        const auto now = context_.clock.now_mono();
        if (!context_.states.has_file() || context_.states.is(FileState::replaced) ||
            now < check_at_) {
            auto pause = forever;
            if (now < check_at_) {
                pause = std::min(pause, check_at_ - now);
            }
            static_cast<void>(co_await check_.wait(pause));
            continue;
        }
        check_at_ = now + damage_check_period;
        const auto next = check_at_;
        const std::string found = co_await find_damage();
        // Another opening asks for a check of its own.
        if (!found.empty() && context_.states.has_file() && check_at_ == next) {
            damage_ = found;
            context_.loop.wake_loop();
        }
    }
}

/// Pours wait in the file meanwhile: what SQLite can still read of it may leave some out.
asio::awaitable<void> JournalHealth::salvage(Error damage) {
    context_.loop.report_error(SyncState::damaged, salvage_.failure.value_or(damage));
    context_.progress.step("mend the journal", maintenance_limit);
    damage_.clear();
    co_await context_.loop.close_file();
    const auto now = context_.clock.now_mono();
    if (now >= salvage_.not_before) {
        bool missing = false;
        salvage_.failure.reset();
        salvage_.not_before = now + maintenance_retry;
        try {
            auto job = [this] { return context_.maintenance.salvage(); };
            const std::string done = co_await run_on(context_.maintenance.thread(), job);
            spdlog::warn("{}: {}", context_.options.file, printable(done));
        } catch (const Error& caught) {
            // Its -wal waits for somebody to put the file back: at once then.
            missing = caught.code() == "no_such_file";
            salvage_.failure = missing ? std::nullopt : std::optional(caught);
            if (caught.kind() == ErrorKind::storage_full) {
                salvage_.not_before = now + free_space_retry;
            }
        }
        if (missing) {
            salvage_.not_before = now;
            const std::chrono::milliseconds rest =
                std::min(context_.storage_backoff.next(), context_.options.reopen_pause);
            co_await context_.loop.pause(rest);
        }
        if (!salvage_.failure) {
            co_return;
        }
        context_.loop.report_error(SyncState::damaged, *salvage_.failure);
    }
    co_await context_.loop.pause(context_.storage_backoff.next());
}

asio::awaitable<std::optional<Error>> JournalHealth::take_table_back(Error unknown) {
    context_.progress.step("take the table back", maintenance_limit);
    co_await context_.loop.close_file();
    bool taken = false;
    try {
        auto job = [this] { return context_.maintenance.take_table_back(); };
        taken = co_await run_on(context_.maintenance.thread(), job);
    } catch (const Error& caught) {
        unknown = caught;
    }
    if (taken) {
        co_await context_.loop.pause(busy_pause);
    } else if (unknown.kind() == ErrorKind::storage_busy) {
        context_.loop.report_error(SyncState::refused, unknown);
        co_await context_.loop.pause(tap_migration_pause);
    } else {
        co_return unknown;
    }
    co_return std::nullopt;
}

/// Whatever comes of it, the journal is opened again and says hello as what it is then.
asio::awaitable<void> JournalHealth::upgrade(std::string target) {
    spdlog::info(
        "{}: upgrading {} -> {}, central is ready",
        context_.options.file,
        context_.status.revision,
        target
    );
    co_await context_.loop.close_file();
    context_.progress.step("raise the journal", maintenance_limit);
    std::optional<Error> failure;
    try {
        auto job = [this, target] { context_.maintenance.upgrade(target); };
        co_await run_on(context_.maintenance.thread(), job);
    } catch (const Error& caught) {
        failure = caught;
    }
    if (failure) {
        // The old shape is served on; a tap that is busy now may be quiet in an hour.
        migration_.not_before = context_.clock.now_mono() + maintenance_retry;
        context_.loop.report_error(context_.status.state, *failure);
    }
}

/// Until it is open again a tap of newer releases refuses its next guest.
asio::awaitable<void> JournalHealth::downgrade(Error newer) {
    if (may_migrate()) {
        context_.loop.report_error(SyncState::refused, newer);
        context_.progress.step("step the journal down", maintenance_limit);
        migration_.failure.reset();
        try {
            auto job = [this] { return context_.maintenance.downgrade(); };
            const std::string revision = co_await run_on(context_.maintenance.thread(), job);
            spdlog::warn(
                "{}: downgraded to {}, the newest revision that this agent knows",
                context_.options.file,
                revision
            );
        } catch (const Error& caught) {
            migration_.failure = caught;
            migration_.not_before = context_.clock.now_mono() + maintenance_retry;
        }
        if (!migration_.failure) {
            co_return;
        }
    }
    context_.loop.report_error(SyncState::refused, migration_.failure.value_or(newer));
    co_await context_.loop.pause(context_.options.reopen_pause);
}

/// What can be read is sent all the same; only an agent with nothing to write looks here.
asio::awaitable<void> JournalHealth::check_card_if_due() {
    if (context_.clock.now_mono() < card_check_at_) {
        co_return;
    }
    context_.progress.step("look at the card", disk_limit);
    auto work = [](journal::Journal& journal) {
        const bool read_only = journal.read_only();
        if (!read_only) {
            journal.try_pour();
        }
        return read_only;
    };
    read_only_ = co_await context_.store.with(work);
    card_check_at_ = context_.clock.now_mono() + card_check_period;
    if (read_only_) {
        const auto directory = std::filesystem::path(context_.options.file).parent_path();
        context_.loop.report_error(
            SyncState::storage_error, journal::read_only_error(directory, directory.string())
        );
    }
}

void JournalHealth::note_failure(const Error& failure) {
    const bool stopped = failure.code() == "read_only";
    read_only_ = read_only_ || stopped;
    context_.loop.report_error(stopped ? SyncState::storage_error : context_.status.state, failure);
    if (is_damage(failure)) {
        damage_ = failure.what();
        context_.loop.wake_loop();
    }
    // SQLite opens a file read-only if it can't write it at that moment, and never tries again.
    // While central is away, the loop writes nothing and so wouldn't notice. A refusal that comes
    // too soon can be ignored, because the work is retried.
    const auto now = context_.clock.now_mono();
    if (failure.code() == "cannot_open" && now >= reopen_not_before_) {
        write_refused_ = true;
        reopen_not_before_ = now + context_.options.reopen_pause;
        context_.loop.wake_loop();
    }
}

void JournalHealth::throw_if_damaged() const {
    if (!damage_.empty()) {
        throw Error(
            ErrorKind::storage_corrupt, "damaged", context_.options.file + ": " + damage_, ""
        );
    }
}

void JournalHealth::opened(bool check_now) {
    damage_.clear();
    write_refused_ = false;
    check_at_ = context_.clock.now_mono() + (check_now ? 0ms : first_damage_check);
    check_.notify();
}

void JournalHealth::interrupt() {
    check_.notify();
    context_.maintenance.cancel();
}

asio::awaitable<std::optional<Error>> JournalHealth::repair(Error failure) {
    if (failure.code() == "unknown_shape") {
        std::optional<Error> remaining = co_await take_table_back(std::move(failure));
        if (!remaining) {
            co_return std::nullopt;
        }
        failure = std::move(*remaining);
    }
    if (is_damage(failure)) {
        co_await salvage(std::move(failure));
        co_return std::nullopt;
    }
    if (suggests_damage(failure)) {
        const std::string found = co_await find_damage();
        if (!found.empty()) {
            Error damage(
                ErrorKind::storage_corrupt, "damaged", context_.options.file + ": " + found, ""
            );
            co_await salvage(std::move(damage));
            co_return std::nullopt;
        }
    }
    co_return failure;
}

}  // namespace tapline::sync
