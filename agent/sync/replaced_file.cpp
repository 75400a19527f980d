#include "agent/sync/replaced_file.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

/// How long central may still answer for a file that was replaced. Its ack spares a copy.
constexpr std::chrono::seconds last_answer_patience{1};
constexpr std::chrono::milliseconds copy_look_period{100};
/// `cp -p` sets the owner and the mode after the last byte.
constexpr int looks_at_whole_copy = 2;
constexpr std::chrono::minutes shut_out_patience{5};
/// Up to some 30 s: the tap is closed meanwhile.
constexpr int most_keep_tries = 5;

}  // namespace

asio::awaitable<void> ReplacedFile::run() {
    while (context_.states.running()) {
        if (!context_.states.is(FileState::replaced)) {
            static_cast<void>(co_await changed_.wait(forever));
            continue;
        }
        static_cast<void>(co_await changed_.wait(last_answer_patience));
        if (context_.states.running() && context_.states.is(FileState::replaced)) {
            transport_.abandon();
        }
    }
}

asio::awaitable<bool> ReplacedFile::save_unsent(Seq acked) {
    context_.progress.step("keep what wasn't sent", maintenance_limit);
    auto work = [acked](journal::Journal& journal) { return journal.keep_unsent(acked); };
    std::string copy;
    std::optional<Error> failure;
    try {
        copy = co_await context_.store.with(work);
    } catch (const Error& caught) {
        failure = caught;
    }
    if (failure && (is_damage(*failure) || ++keep_tries_ >= most_keep_tries)) {
        spdlog::error(
            "{}: the pours after seq {} were only in the old file, and couldn't be saved: {}",
            context_.options.file,
            acked,
            printable(failure->what())
        );
        failure.reset();
    }
    if (failure) {
        context_.loop.report_error(SyncState::storage_error, *failure);
        co_await context_.loop.pause(context_.storage_backoff.next());
        co_return false;
    }
    if (!copy.empty()) {
        spdlog::error(
            "{}: the journal had unsent pours when it was replaced or removed; they are saved in "
            "{} (send them with tapline-agent journal export, then tapline-central import)",
            context_.options.file,
            copy
        );
    }
    keep_tries_ = 0;
    co_return true;
}

asio::awaitable<void> ReplacedFile::before_open() {
    auto look = [this] { return context_.maintenance.is_missing(); };
    awaits_copy_ = co_await run_on(context_.store.executor(), look);
    was_missing_ = was_missing_ || awaits_copy_;
}

void ReplacedFile::open_failed(const Error& failure) {
    // The switch to WAL mode fails while the tap writes to the copy.
    awaits_copy_ = awaits_copy_ || (was_missing_ && failure.kind() == ErrorKind::storage_busy);
    // A directory that was read-only when the service started may be writable again. Only a new
    // process sees that, but one that was shut out from its start must not restart in a loop.
    const bool shut_out = failure.code() == "shut_out";
    const auto now = context_.clock.now_mono();
    fresh_start_at_ = std::min(fresh_start_at_, shut_out ? now + shut_out_patience : now);
    if (shut_out && now >= fresh_start_at_) {
        context_.maintenance.request_restart();
    }
}

void ReplacedFile::opened() {
    fresh_start_at_ = MonoTime::min();
    was_missing_ = false;
    awaits_copy_ = false;
    changed_.notify();
}

asio::awaitable<void> ReplacedFile::wait_for_copy(MonoTime until, Signal& stop) {
    // Closing a second descriptor of an open journal would drop SQLite's locks.
    auto look = [this] {
        return context_.store.peek() == nullptr && context_.maintenance.is_whole_copy();
    };
    int looks = 0;
    while (context_.states.running() && looks < looks_at_whole_copy &&
           context_.clock.now_mono() < until) {
        static_cast<void>(co_await stop.wait(copy_look_period));
        const bool whole = co_await run_on(context_.store.executor(), look);
        looks = whole ? looks + 1 : 0;
    }
}

}  // namespace tapline::sync
