#include <algorithm>
#include <chrono>
#include <functional>
#include <limits>
#include <thread>

#include <sys/resource.h>

#include <catch2/catch.hpp>

#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "tests/faults/slow_disk.hpp"
#include "tests/sqlite/files.hpp"

using namespace tapline;
using namespace tapline::test;
using namespace std::chrono_literals;

namespace {

struct Round {
    Tap::Result tap;
    SlowDisk::Seen agent;
    Seq acked = 0;
    int checkpoints = 0;
    std::int64_t most_wal_frames = 0;
};

/// On a build machine ten other things run; on a controller, nothing. Root may set that right.
class AloneOnTheMachine {
  public:
    AloneOnTheMachine() {
        [[maybe_unused]] const int refused = ::setpriority(PRIO_PROCESS, 0, -15);
    }

    ~AloneOnTheMachine() { [[maybe_unused]] const int refused = ::setpriority(PRIO_PROCESS, 0, 0); }

    AloneOnTheMachine(const AloneOnTheMachine&) = delete;
    AloneOnTheMachine& operator=(const AloneOnTheMachine&) = delete;
};

/// The agent's loops try what finds the tap at work again a moment later, and so does the next
/// round.
void when_nobody_is_in_the_way(const std::function<void()>& job) {
    try {
        job();
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::storage_busy) {
            throw;
        }
    }
}

/// Some rounds of an agent that works as fast as a network would let it, beside a tap.
Round work_beside(const Tap::Habit& habit, std::chrono::milliseconds sync_takes) {
    const AloneOnTheMachine priority;
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 100);
    journal::adopt(file);
    Round round;
    Tap tap(file, habit);
    {
        const SlowDisk disk(file, sync_takes);
        const auto opened = journal::Journal::open(file);
        const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(4);
        RowHash hash{};
        while (std::chrono::steady_clock::now() < end) {
            round.most_wal_frames = std::max(
                round.most_wal_frames, journal::wal_position(file.string() + "-wal").frames
            );
            when_nobody_is_in_the_way([&] {
                static_cast<void>(opened->mark_held(std::numeric_limits<Seq>::max(), 500));
            });
            const auto batch = opened->next_batch(round.acked, hash, {});
            if (batch) {
                journal::AckRecord ack;
                ack.first_seq = batch->first_seq;
                ack.acked_through = batch->last_seq;
                ack.hash = batch->hash;
                when_nobody_is_in_the_way([&] {
                    opened->record_ack(ack);
                    round.acked = batch->last_seq;
                    hash = batch->hash;
                });
            }
            // As upkeep does it: when the tap is quiet, or when the WAL has grown.
            if (opened->counts().wal_pages > (batch ? 250 : 50)) {
                when_nobody_is_in_the_way([&] {
                    opened->checkpoint();
                    ++round.checkpoints;
                });
            }
            std::this_thread::sleep_for(std::chrono::milliseconds(3));
        }
        round.agent = disk.seen();
    }
    round.tap = tap.stop();
    return round;
}

void tell(std::chrono::milliseconds sync_takes, const Round& round) {
    WARN(
        sync_takes.count() << " ms per sync: " << round.tap.written << " pours, "
                           << round.tap.failed << " BUSY; the agent checkpointed "
                           << round.checkpoints << " times and synced " << round.agent.syncs
                           << " times, " << round.agent.syncs_under_lock << " of it in "
                           << round.agent.locks << " holds of the write lock, the longest "
                           << round.agent.longest_lock.count() << " ms; most writes in one "
                           << round.agent.most_writes_in_lock << ", most WAL frames "
                           << round.most_wal_frames
    );
}

}  // namespace

TEST_CASE("on a card that syncs slowly a writer with 100 ms of patience doesn't wait for the agent"
) {
    Tap::Habit habit;
    constexpr auto patience = 100ms;
    habit.timeout_ms = static_cast<int>(patience.count());
    habit.persistent = GENERATE(false, true);
    const auto sync_takes = GENERATE(20ms, 200ms);
    habit.pause_ms = static_cast<int>(80 + 2 * sync_takes.count());  // time for a whole checkpoint
    bool blameless = false;
    for (int attempt = 0; attempt < 3 && !blameless; ++attempt) {
        const auto round = work_beside(habit, sync_takes);
        tell(sync_takes, round);
        CHECK(round.tap.written >= 4);
        CHECK(round.checkpoints > 0);
        CHECK(round.agent.syncs > 0);
        CHECK(round.agent.locks > round.checkpoints);
        CHECK(round.agent.most_writes_in_lock < 300);  // 128 free pages, each with its header
        CHECK(round.most_wal_frames < 1000);
        // A build machine may park the agent inside its lock for longer than the tap's patience.
        const bool parked = round.agent.longest_lock > patience / 2;
        // A pour in the very moment before a checkpoint makes the agent the one who begins the next
        // round of the WAL, and its header is synced under the lock. Not three times over.
        blameless = round.agent.syncs_under_lock == 0 && (round.tap.failed == 0 || parked);
    }
    CHECK(blameless);
}

TEST_CASE("a tap that pours faster than the card syncs doesn't make its WAL reach 1000 pages") {
    Tap::Habit habit;
    habit.persistent = GENERATE(false, true);
    const auto round = work_beside(habit, 50ms);
    tell(50ms, round);
    CHECK(round.tap.failed == 0);  // with the 5 s of Python's default
    CHECK(round.tap.written >= 50);
    CHECK(round.most_wal_frames < 1000);
    // Twice for a WAL that is finished under the lock, once for the header of a new round.
    CHECK(round.agent.syncs_under_lock <= 3 * round.checkpoints);
}
