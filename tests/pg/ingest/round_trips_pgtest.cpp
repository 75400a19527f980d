// How often settling one pour waits for PostgreSQL, counted on the socket.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <thread>

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/group.hpp"
#include "central/ingest/settle/rules_refresh.hpp"
#include "common/system/clock.hpp"
#include "common/system/file_descriptor.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/skip.hpp"

namespace tapline::test {

namespace {

/// Forwards one connection from port 5433 to 5432 in the test cluster's socket directory.
class CountingRelay {
  public:
    explicit CountingRelay(std::string_view directory)
        : path_(fmt::format("{}/.s.PGSQL.5433", directory)),
          listener_(open_socket(path_, ::bind)),
          server_(open_socket(fmt::format("{}/.s.PGSQL.5432", directory), ::connect)) {
        REQUIRE(::listen(listener_.get(), 1) == 0);
        thread_ = std::thread([this] { forward(); });
    }

    ~CountingRelay() {
        ::shutdown(listener_.get(), SHUT_RDWR);
        ::shutdown(server_.get(), SHUT_RDWR);
        thread_.join();
        ::unlink(path_.c_str());
    }

    /// How often the client has written after an answer, since the last call.
    int take_round_trips() { return round_trips_.exchange(0); }

  private:
    static FileDescriptor open_socket(
        const std::string& path, int (*attach)(int, const sockaddr*, socklen_t)
    ) {
        FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
        sockaddr_un address{AF_UNIX, {}};
        path.copy(address.sun_path, sizeof address.sun_path - 1);
        REQUIRE(
            attach(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0
        );
        return socket;
    }

    void forward() {
        const FileDescriptor client(::accept(listener_.get(), nullptr, nullptr));
        std::array<pollfd, 2> ends{{{client.get(), POLLIN, 0}, {server_.get(), POLLIN, 0}}};
        std::array<char, 65'536> buffer{};
        bool answered = true;
        while (::poll(ends.data(), ends.size(), 60'000) > 0) {
            const bool is_answer = ends[1].revents != 0;
            const ssize_t size = ::read(ends[is_answer ? 1 : 0].fd, buffer.data(), buffer.size());
            if (size <= 0) {
                return;
            }
            round_trips_ += answered && !is_answer ? 1 : 0;
            answered = is_answer;
            ::send(
                ends[is_answer ? 0 : 1].fd,
                buffer.data(),
                static_cast<std::size_t>(size),
                MSG_NOSIGNAL
            );
        }
    }

    std::string path_;
    FileDescriptor listener_;
    FileDescriptor server_;
    std::atomic<int> round_trips_{0};
    std::thread thread_;
};

struct RoundTripFixture {
    TestDatabase database;
    pg::Session backend = database.connect();
    CountingRelay relay{backend.run("SHOW unix_socket_directories")[0].text(0)};
    pg::Session lane{
        pg::ConnectOptions{.url = database.url() + " port=5433", .application_name = "test"}};
    Bar bar{backend};
    LaterBar later{backend};
    FakeJournal journal{1};
    bool has_visits;

    explicit RoundTripFixture(const std::string& revision) : has_visits(revision != "0001") {
        furnish(bar);
        raise_bar(backend, revision);
        if (has_visits) {
            later.visit(1, 1, "8c5efc0c", "2026-11-20T17:00:00Z");
        }
        journal.hello(backend);
        tapline::bar::forget_rules();
    }

    /// Settles a pour of 45 cents, and returns its round trips.
    int settle_pour() {
        if (has_visits) {
            later.authorise(1, 1, "2026-11-20T17:59:58Z");
        }
        const Seq seq = std::ssize(journal.rows()) + 1;
        journal.add(pour(seq, fmt::format("pour-{}", seq), 100));
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        const auto batch =
            settle::prepare(journal.controller(), journal.batch(seq, seq), now.count()).value();
        relay.take_round_trips();
        CHECK(ack(settle::settle_group(lane, {&batch}, {}).at(0)).acked_through == seq);
        CHECK(bar.balance_cents(1) == 10'000 - seq * 45);
        return relay.take_round_trips();
    }
};

}  // namespace

TEST_CASE("An ordinary pour takes eight round trips", "[trips]") {
    RoundTripFixture f(GENERATE("0001", "0016"));
    // The first two pours prepare statements, and the cached rules may expire before another.
    CHECK(std::min({f.settle_pour(), f.settle_pour(), f.settle_pour(), f.settle_pour()}) == 8);
}

TEST_CASE("A session's last rules give way to those of an altered schema", "[trips]") {
    RoundTripFixture f("0001");
    f.settle_pour();
    const LaterRevision& visits = later_revisions().front();
    f.backend.run(visits.ddl);
    f.later.visit(1, 1, "8c5efc0c", "2026-11-20T17:00:00Z");
    f.settle_pour();
    CHECK(f.bar.number("SELECT count(visit_id) FROM pours") == 1);
    // Now the last rules fail, because they name a table that is gone.
    f.backend.run(visits.undo);
    f.settle_pour();
}

TEST_CASE("Assumed rules run in the database's time zone", "[trips]") {
    RoundTripFixture f("0001");
    f.backend.run("ALTER TABLE pours ADD zone text DEFAULT current_setting('TimeZone')");
    f.backend.run(fmt::format("ALTER DATABASE {} SET TimeZone = 'Asia/Tokyo'", f.database.name()));
    f.lane = f.database.connect();
    f.settle_pour();
    f.settle_pour();
    CHECK(f.bar.number("SELECT count(*) FROM pours WHERE zone = 'Asia/Tokyo'") == 2);
}

TEST_CASE(
    "Another session renews the rules, so that no pour reads the catalog", "[trips][may_skip]"
) {
    SKIP_UNLESS(is_long_run(), "./test --long")
    RoundTripFixture f("0001");
    f.settle_pour();
    f.settle_pour();
    f.backend.run(
        "INSERT INTO tapline.settling_rules (name, body) "
        "VALUES ('newer', E'-- newer\\n-- Rules: newer\\n-- Based On: bar_0001\\n')"
    );
    for (int step = 0; step < 110; ++step) {
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
        settle::refresh_rules(f.backend);
    }
    CHECK(f.settle_pour() == 8);
    CHECK(bar::choose_rules(f.lane).rules->name == "newer");
}

}  // namespace tapline::test
