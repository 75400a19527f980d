#include "central/ingest/settle/grouping.hpp"

#include <atomic>
#include <thread>

#include <catch2/catch.hpp>

#include "central/ingest/settle/turn.hpp"

namespace tapline::settle {

namespace {

struct QueuedBatch {
    std::string journal;
    std::int64_t tap = 0;
    std::size_t rows = 0;
};

std::deque<JobPtr> queue_of(const std::vector<QueuedBatch>& batches) {
    std::deque<JobPtr> queue;
    for (const QueuedBatch& batch : batches) {
        CleanPour pour;
        pour.tap_id = batch.tap;
        Prepared& prepared = queue.emplace_back(std::make_unique<Job>())->batch;
        prepared.batch.journal_id = batch.journal;
        prepared.rows.resize(batch.rows);
        for (PreparedRow& row : prepared.rows) {
            row.pour = pour;
        }
    }
    return queue;
}

std::string journals_in(const Jobs& jobs) {
    std::string names;
    for (const JobPtr& job : jobs) {
        names += job->batch.batch.journal_id;
    }
    return names;
}

}  // namespace

TEST_CASE("Grouping: a live pour overtakes backlogs, but not its own journal") {
    auto queue = queue_of({{"a", 1, 10}, {"b", 2, 10}, {"c", 3, 5}, {"b", 2, 1}, {"d", 4, 4}});
    Grouping grouping(10);
    CHECK(journals_in(grouping.take(queue)) == "ad");
    CHECK(journals_in(grouping.take(queue)) == "b");
    CHECK(journals_in(grouping.take(queue)) == "cb");
    CHECK(queue.empty());
}

TEST_CASE("Grouping: in a backlog, live pours get every second group and keep the others small") {
    auto queue = queue_of({{"a", 1, 250}, {"b", 2, 250}, {"c", 3, 250}, {"x", 4, 1}});
    const auto append = [&queue](std::deque<JobPtr> more) {
        std::ranges::move(more, std::back_inserter(queue));
    };
    Grouping grouping(4'000);
    CHECK(journals_in(grouping.take(queue)) == "x");
    append(queue_of({{"y", 5, 1}}));
    CHECK(journals_in(grouping.take(queue)) == "aby");
    for (int group = 0; group < Grouping::small_groups_after_live; ++group) {
        queue = queue_of({{"a", 1, 250}, {"b", 2, 250}, {"c", 3, 250}});
        CHECK(journals_in(grouping.take(queue)) == "ab");
    }
    append(queue_of({{"a", 1, 250}, {"b", 2, 250}}));
    CHECK(journals_in(grouping.take(queue)) == "cab");
}

TEST_CASE("Grouping: a journal or tap is in one running group at a time") {
    auto queue = queue_of({{"a", 1, 10}, {"a", 2, 5}, {"b", 1, 5}, {"c", 3, 5}});
    Grouping grouping(10);
    Jobs running = grouping.take(queue);
    CHECK(journals_in(grouping.take(queue)) == "c");
    CHECK(grouping.take(queue).empty());
    running.clear();
    CHECK(journals_in(grouping.take(queue)) == "ab");
}

TEST_CASE("Turns: one ticket has the turn, and the next learns what it changed") {
    constexpr std::chrono::milliseconds limit{1};
    TurnQueue queue;
    Ticket older(queue, Ticket::Mode::overlapping);
    CHECK_FALSE(older.has_overlapped());
    {
        Ticket newer(queue, Ticket::Mode::overlapping);
        REQUIRE(newer.take_turn(limit));
        newer.will_change("anna", "lager");
        CHECK_FALSE(older.take_turn(limit));
    }
    REQUIRE(older.take_turn(limit));
    CHECK(older.has_overlapped());
    CHECK(older.stale_accounts().payers.contains("anna"));
    CHECK(older.stale_accounts().kegs.contains("lager"));
}

TEST_CASE("Turns: a new round waits until the last one has released its locks") {
    TurnQueue queue(std::chrono::milliseconds(0));
    auto first = std::make_unique<Ticket>(queue, Ticket::Mode::overlapping);
    auto second = std::make_unique<Ticket>(queue, Ticket::Mode::overlapping);
    first.reset();
    bool overlapped = true;
    std::thread third([&] {
        overlapped = Ticket(queue, Ticket::Mode::overlapping).has_overlapped();
    });
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    second.reset();
    third.join();
    CHECK_FALSE(overlapped);
}

TEST_CASE("Turns: while overlap is suspended, each ticket runs alone") {
    TurnQueue queue;
    queue.suspend_overlap(std::chrono::hours(1));
    std::atomic<int> overlaps{0};
    const auto work = [&] {
        for (int i = 0; i < 20; ++i) {
            Ticket ticket(queue, Ticket::Mode::overlapping);
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
            overlaps += ticket.has_overlapped() ? 1 : 0;
        }
    };
    std::thread other(work);
    work();
    other.join();
    CHECK(overlaps == 0);
    queue.suspend_overlap({});
    CHECK_FALSE(Ticket(queue, Ticket::Mode::overlapping).is_exclusive());
}

}  // namespace tapline::settle
