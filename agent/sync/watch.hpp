// Detects quickly, and without a disk write, that another program has committed to a journal.
//
// PRAGMA data_version is authoritative; inotify on the -wal file is only a hint to poll now. The
// hint comes before the writer's fsync, when the commit can't be seen yet, so the poll is repeated
// until the writer releases its lock. A regular tick finds what gives no hint. It is slow while
// hints work and nothing is going on.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>

#include "agent/journal/file/split_file_detector.hpp"
#include "agent/sync/clock_step_alarm.hpp"
#include "agent/sync/store.hpp"

namespace tapline::sync {

/// Lives on the storage executor: one timer and one inotify descriptor for all journals, so that an
/// idle agent wakes once per idle tick whatever it serves.
class Watch {
  public:
    struct Handlers {
        std::function<void()> changed;  ///< another connection committed, or the clock was set
        std::function<void()> swapped;  ///< the path names another file now
        /// Who has had one write transaction open for long; "": nobody has any more.
        std::function<void(const std::string& who)> locked;
    };

    static constexpr std::chrono::milliseconds usual_tick_period{250};
    static constexpr std::chrono::milliseconds usual_idle_period{4'000};

    /// Only tests choose other periods, to see what the hints do without the poll.
    explicit Watch(
        boost::asio::any_io_executor storage,
        std::chrono::milliseconds tick_period = usual_tick_period,
        std::chrono::milliseconds idle_period = usual_idle_period
    );
    ~Watch();
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

    /// Before start(), later on the storage executor. `store` stays until remove(); the handlers
    /// run on `home`.
    void add(
        Store& store,
        std::filesystem::path file,
        boost::asio::any_io_executor home,
        Handlers handlers
    );
    /// On the storage executor. What was told before is still on its way to `home`.
    void remove(Store& store);

    /// Lets another poll share the tick's wake-up; an `urgent` one keeps the tick fast. On the
    /// storage executor, as is the handler.
    void on_tick(std::function<void()> handler, bool urgent = false);

    /// Polls at once, also when it is called again.
    void start();
    /// On the storage executor; nothing is called afterwards.
    void stop();

  private:
    using Time = std::chrono::steady_clock::time_point;

    /// Writes to the -wal whose commit is awaited.
    struct Writes {
        Time first;
        Time last;
    };

    struct Entry {
        const Store* store = nullptr;
        std::filesystem::path file;
        boost::asio::any_io_executor home;
        Handlers handlers;
        int descriptor = -1;          ///< inotify's, of the -wal file
        int journal_descriptor = -1;  ///< the same of the journal, to see its removal at once
        std::vector<int> watches;     ///< those two, the -shm and each part of the path; -1: failed
        std::filesystem::path real;   ///< the file without symbolic links
        journal::JournalKeys keys;    ///< when it was opened
        int shm = -1;                 ///< SQLite's own descriptor; closing it would drop our locks
        std::optional<Writes> writes;
        bool hints_missed = false;  ///< the last commit came without a hint
        bool swap_check_due = false;
        Time swap_checked_at;
        std::uint64_t generation = 0;  ///< of the open file; 0: none
        std::int64_t data_version = 0;
        bool swap_told = false;
        std::optional<std::int64_t> writer;  ///< the process that writes
        std::int64_t writer_began_at = 0;    ///< the data_version then
        std::chrono::steady_clock::time_point writes_since;
        bool writer_told = false;
    };

    void tick();
    void arm_tick(std::chrono::milliseconds delay);
    void tick_soon();
    [[nodiscard]] static bool needs_fast_tick(const Entry& entry);
    void arm_hint();
    void read_hints();
    void take_hint(Entry& entry, int watch, std::uint32_t mask);
    void await_commits();
    /// True when there was news.
    bool ask(Entry& entry);
    void ask_swapped(Entry& entry);
    void ask_writer(Entry& entry);
    void watch_wal(Entry& entry);
    void forget_wal(Entry& entry);
    void tell(const Entry& entry, const std::function<void()>& handler) const;

    std::chrono::milliseconds tick_period_;
    std::chrono::milliseconds idle_period_;
    boost::asio::steady_timer tick_;
    boost::asio::steady_timer again_;
    boost::asio::posix::stream_descriptor inotify_;
    ClockStepAlarm clock_alarm_;
    std::function<void()> on_tick_;
    bool on_tick_urgent_ = false;
    std::vector<std::unique_ptr<Entry>> entries_;
    alignas(8) std::array<char, 4096> events_{};
    bool hint_armed_ = false;
    std::chrono::milliseconds clock_offset_{};
    bool stopped_ = false;
};

}  // namespace tapline::sync
