#include "agent/sync/store.hpp"

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

asio::awaitable<void> Store::open() {
    auto job = [this] {
        journal_.reset();  // the lock of the old file must be free before the new one is taken
        journal_ = open_();
        ++generation_;
        if (on_open_) {
            on_open_();
        }
    };
    co_await run_on(storage_, job);
}

asio::awaitable<void> Store::close() {
    auto job = [this] {
        try {
            // Whatever the reason for closing it, a removed file can't be opened again.
            if (journal_ && journal_->is_displaced()) {
                static_cast<void>(journal_->keep_unsent(journal_->identity().acked_through));
            }
        } catch (const Error& failure) {
            spdlog::error("a removed journal couldn't be saved: {}", printable(failure.what()));
        }
        journal_.reset();
    };
    co_await run_on(storage_, job);
}

journal::Journal& Store::journal() const {
    if (!journal_) {
        throw Error(ErrorKind::storage, "journal_closed", "the journal isn't open", "wait");
    }
    return *journal_;
}

}  // namespace tapline::sync
