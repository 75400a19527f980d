// When the syncer has its journal raised, and what it does when that fails.
#include "tests/support/syncer_bar.hpp"

using namespace std::chrono_literals;
using tapline::sync::SyncState;
using tapline::test::Bar;
using tapline::test::Fault;
using tapline::test::options;
using tapline::test::problem;

namespace {

/// What the syncer asked of its raising, and a file that takes the revision it is raised to.
struct Ladder : tapline::test::IdleMaintenance {
    using IdleMaintenance::IdleMaintenance;

    tapline::test::MemoryFile* file = nullptr;
    std::vector<std::string> runs;
    std::vector<std::string> remembered;
    std::optional<tapline::Error> failure;
    std::function<std::string()> lower;

    std::string upgrade_target(const std::string& current, const std::string& central)
        const override {
        return current == "j0001" && central == "t2" ? "j0002" : "";
    }

    void remember_central(
        const std::string& central,
        const std::string& minimum,
        const std::optional<tapline::wire::UserRevisionDirectives>& /*user*/
    ) override {
        remembered.push_back(central + " " + minimum);
    }

    void upgrade(const std::string& target) override {
        runs.push_back(target);
        if (failure) {
            throw tapline::Error(*failure);
        }
        file->identity.revision = target;
    }

    std::string downgrade() override { return lower(); }
};

/// With the thread on which journals are raised.
void run_both(Bar& bar, boost::asio::io_context& elsewhere, std::chrono::milliseconds duration) {
    for (auto passed = 0ms; passed < duration; passed += 1s) {
        bar.run(1s, 500ms);
        elsewhere.restart();
        elsewhere.poll();
        bar.turn();
    }
}

}  // namespace

TEST_CASE("Syncer: the journal is raised once central is ready, while closed, and sends on") {
    boost::asio::io_context elsewhere;
    Ladder ladder(elsewhere.get_executor());
    Bar bar(options(), &ladder);
    ladder.file = &bar.file;
    bar.central.revision = "t1";
    bar.start();
    bar.pour(2);
    CHECK(ladder.runs.empty());
    bar.central.revision = "t2";
    bar.central.journal_minimum = "j0001";
    bar.run(61s, 100ms);
    CHECK(bar.state() != SyncState::storage_error);
    elsewhere.restart();
    elsewhere.poll();
    bar.turn();
    CHECK(ladder.runs == std::vector<std::string>{"j0002"});
    CHECK(bar.syncer.status().revision == "j0002");
    CHECK(bar.central.hellos.back().revision == "j0002");
    CHECK(ladder.remembered.front() == "t1 ");
    CHECK(ladder.remembered.back() == "t2 j0001");
    bar.pour();
    CHECK(bar.all_stored_once());
    CHECK(ladder.runs.size() == 1);
}

TEST_CASE("Syncer: a raise that fails is tried again later, and the old shape is served on") {
    boost::asio::io_context elsewhere;
    Ladder ladder(elsewhere.get_executor());
    Bar bar(options(), &ladder);
    ladder.file = &bar.file;
    ladder.failure =
        tapline::Error(tapline::ErrorKind::storage_busy, "too_slow", "the tap is busy", "wait");
    bar.central.revision = "t2";
    bar.start();
    run_both(bar, elsewhere, 5min);
    CHECK(ladder.runs.size() == 1);
    bar.pour();
    CHECK(bar.all_stored_once());
    CHECK(bar.syncer.status().revision == "j0001");
    ladder.failure.reset();
    run_both(bar, elsewhere, 1h);
    CHECK(ladder.runs.size() == 2);
    CHECK(bar.syncer.status().revision == "j0002");
}

TEST_CASE("Syncer: a journal that is refused for its age is raised, and then served") {
    boost::asio::io_context elsewhere;
    Ladder ladder(elsewhere.get_executor());
    Bar bar(options(), &ladder);
    ladder.file = &bar.file;
    bar.central.refusal = problem(426, "journal_too_old", "upgrade");
    bar.central.refusal.central_revision = "t2";
    bar.central.refusal.journal_minimum = "j0002";
    bar.central.hello_fault = Fault::refuse;
    bar.start();
    bar.central.hello_fault = Fault::none;
    bar.pour();
    elsewhere.restart();
    elsewhere.poll();
    bar.turn();
    CHECK(ladder.runs == std::vector<std::string>{"j0002"});
    CHECK(ladder.remembered == std::vector<std::string>{"t2 j0002", " "});
    CHECK(bar.state() == SyncState::idle);
    CHECK(bar.all_stored_once());
}

TEST_CASE(
    "Syncer: the journal of a newer agent is stepped down, at most once in a while, and served"
) {
    boost::asio::io_context elsewhere;
    Ladder ladder(elsewhere.get_executor());
    int lowered = 0;
    const tapline::Error newer(tapline::ErrorKind::refused, "newer_revision", "is at j0009", "");
    Bar* place = nullptr;
    ladder.lower = [&] {
        if (++lowered == 1) {
            throw tapline::Error(
                tapline::ErrorKind::refused, "below_minimum", "a contract", "newer"
            );
        }
        place->file.open_failure.reset();
        return std::string("j0001");
    };
    Bar bar(options(), &ladder);
    place = &bar;
    bar.file.open_failure = newer;
    bar.start();
    run_both(bar, elsewhere, 1min);
    CHECK(lowered == 1);
    CHECK(bar.state() == SyncState::refused);
    CHECK(bar.syncer.status().last_error == "a contract");
    run_both(bar, elsewhere, 1h);
    CHECK(lowered == 2);
    bar.pour();
    CHECK(bar.all_stored_once());
}
