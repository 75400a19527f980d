#include "agent/endpoint/disk_worker.hpp"

#include <algorithm>
#include <memory>

#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>

#include "agent/journal/file/owner.hpp"
#include "agent/journal/pours/side_files.hpp"
#include "agent/journal/pours/test_pour.hpp"
#include "agent/sync/signal.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;

namespace tapline::endpoint {

namespace {

using Pours = std::vector<journal::UnchargedPour>;
using RecentPours = std::vector<journal::RecentPour>;

// The tap waits 5 s for an authorisation, and the backend needs some of them.
constexpr std::chrono::milliseconds read_limit{2'500};
constexpr std::chrono::milliseconds refusal_wait{1'000};
constexpr int max_queued_jobs = 16;

journal::Database open_journal(const std::filesystem::path& path) {
    test_slow_at("endpoint.journal");
    const auto file = journal::real_journal_path(path);
    journal::become_owner(file);
    journal::Database database(file);
    // Each page is read once, so a larger cache would only cost memory.
    database.exec("PRAGMA cache_size=10");
    return database;
}

/// Central relies on the order of a tap's rows, so its refusals belong in the same journal.
journal::Database open_journal_of_tap(
    const std::vector<std::filesystem::path>& journals, std::int64_t tap_id
) {
    for (std::size_t i = 0; i + 1 < journals.size(); ++i) {
        auto database = open_journal(journals[i]);
        if (journal::TestPours(database).usual_tap() == tap_id) {
            return database;
        }
    }
    return open_journal(journals.back());
}

void add_recent(journal::Database& database, const std::string& file, RecentPours& pours) {
    RecentPours recent = journal::read_recent_pours(database);
    // The agent sets the marker before it marks rows as held, so the marker is read after them.
    const bool on_hold = journal::has_hold_marker(file);
    for (journal::RecentPour& pour : recent) {
        pour.journal = file;
        pour.central_on_hold = on_hold;
        pours.push_back(std::move(pour));
    }
}

void save_bookings(const std::string& file, const std::set<std::string>& ids) {
    if (!journal::write_booked_ids(file, ids)) {
        spdlog::warn("can't write {}.tapline.booked; after a restart its pours count twice", file);
    }
}

bool run_logging_errors(const std::function<void()>& job) {
    try {
        job();
        return true;
    } catch (const Error& error) {
        spdlog::error("{} ({}). {}", error.what(), error.code(), error.hint());
    } catch (const std::exception& error) {
        spdlog::error("the journal can't be used: {}", error.what());
    }
    return false;
}

struct Completion {
    explicit Completion(Clock& clock) : signal(clock) {}

    sync::Signal signal;
    bool succeeded = false;
};

}  // namespace

DiskWorker::DiskWorker(std::vector<std::filesystem::path> journals, Clock& clock)
    : journals_(std::move(journals)), clock_(clock) {
    // This gives up root, and reports a wrong path before the first guest comes.
    enqueue([this] {
        for (const auto& path : journals_) {
            run_logging_errors([&] { open_journal(path); });
        }
    });
}

bool DiskWorker::enqueue(std::function<void()> job) {
    if (queued_ >= max_queued_jobs) {
        return false;
    }
    ++queued_;
    asio::post(thread_, [this, job = std::move(job)] {
        job();
        --queued_;
    });
    return true;
}

void DiskWorker::warn(std::string line) {
    enqueue([line = std::move(line)] { spdlog::warn("{}", line); });
}

asio::awaitable<bool> DiskWorker::run_within(
    std::chrono::milliseconds limit, std::function<void()> job
) {
    auto home = co_await asio::this_coro::executor;
    auto completion = std::make_shared<Completion>(clock_);
    const bool queued = enqueue([home, completion, job = std::move(job)]() mutable {
        const bool succeeded = run_logging_errors(job);
        asio::post(home, [completion = std::move(completion), succeeded] {
            completion->succeeded = succeeded;
            completion->signal.notify();
        });
    });
    if (!queued) {
        co_return false;
    }
    const bool finished = co_await completion->signal.wait(limit);
    if (!finished) {
        warn("the journal is locked or its disk is slow; run `tapline-agent doctor`");
    }
    co_return completion->succeeded;
}

Pours DiskWorker::without_bookings(const std::string& journal, Pours pours) {
    std::set<std::string>& booked = booked_ids_[journal];
    booked.merge(journal::read_booked_ids(journal));
    std::set<std::string> waiting;
    std::erase_if(pours, [&](const journal::UnchargedPour& pour) {
        const bool is_booked = booked.contains(pour.client_tx_id);
        if (is_booked) {
            waiting.insert(pour.client_tx_id);
        }
        return is_booked;
    });
    if (waiting.size() < booked.size()) {
        booked = std::move(waiting);
        save_bookings(journal, booked);
    }
    return pours;
}

void DiskWorker::record_booking(const std::string& journal, const std::string& id) {
    enqueue([this, journal, id] {
        booked_ids_[journal].insert(id);
        save_bookings(journal, booked_ids_[journal]);
    });
}

void DiskWorker::store_failure(std::string text) {
    enqueue([this, text = std::move(text)] {
        if (!journal::write_failed_authorisations(journals_.front(), text)) {
            spdlog::warn("the failed authorisations can't be stored, so a restart forgets them");
        }
    });
}

void DiskWorker::read_stored_failure(
    asio::any_io_executor home, std::function<void(const std::string&)> take
) {
    enqueue([this, home = std::move(home), take = std::move(take)] {
        const std::string text = journal::read_failed_authorisations(journals_.front());
        asio::post(home, [take, text] { take(text); });
    });
}

asio::awaitable<std::optional<JournalPours>> DiskWorker::read_pours() {
    auto pours = std::make_shared<JournalPours>();
    std::function<void()> job = [this, pours] {
        for (const auto& path : journals_) {
            auto database = open_journal(path);
            const std::string file = journal::real_journal_path(path);
            Pours more = without_bookings(file, journal::read_uncharged(database));
            std::ranges::move(more, std::back_inserter(pours->uncharged));
            add_recent(database, file, pours->recent);
        }
    };
    const bool succeeded = co_await run_within(read_limit, std::move(job));
    if (!succeeded) {
        co_return std::nullopt;
    }
    co_return std::move(*pours);
}

asio::awaitable<std::optional<RecentPours>> DiskWorker::read_recent() {
    auto pours = std::make_shared<RecentPours>();
    std::function<void()> job = [this, pours] {
        for (const auto& path : journals_) {
            auto database = open_journal(path);
            add_recent(database, journal::real_journal_path(path), *pours);
        }
    };
    const bool succeeded = co_await run_within(read_limit, std::move(job));
    if (!succeeded) {
        co_return std::nullopt;
    }
    co_return std::move(*pours);
}

asio::awaitable<void> DiskWorker::record_refusal(AuthorisationRequest request) {
    std::function<void()> job = [this, request] {
        auto database = open_journal_of_tap(journals_, request.tap_id);
        test_stop_at("endpoint.refusal");
        journal::append_refusal(database, request.card_uid, request.tap_id);
    };
    // Without the row, central ends the authorisation at the tap's next pour or when it is idle.
    co_await run_within(refusal_wait, std::move(job));
}

}  // namespace tapline::endpoint
