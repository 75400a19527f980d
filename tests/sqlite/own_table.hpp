// A program's own table with its journal and its follower, for tests.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/own_table/connect.hpp"
#include "agent/own_table/follower.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/source_problem.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/support/fake_clock.hpp"

namespace tapline::test {

inline constexpr const char* log_table = "log (id INTEGER PRIMARY KEY, ml, at, stars)";

struct OwnTable {
    TempDir dir;
    std::filesystem::path file = dir / "tap.db";
    std::filesystem::path journal;
    own_table::ConnectRequest request{
        {"log", "id", {{"tap_id", "1"}, {"volume_ml", "ml"}, {"end_ts", "at"}}}};
    own_table::ConnectReport report;
    FakeClock clock;
    std::optional<own_table::Follower> follower;
    std::int64_t now_s = 1'790'000'000;

    explicit OwnTable(std::string_view definition = log_table, bool has_time = true) {
        exec(fmt::format("CREATE TABLE {}", definition));
        own_table::NewDirectory directory(file, dir / "state");
        journal::adopt(directory.journal());
        journal = directory.publish();
        if (!has_time) {
            request.definition.values.erase("end_ts");
        }
        restart();
    }

    void exec(std::string_view sql) const { Plain(file).exec(sql); }

    void restart() { follower.emplace(journal, clock); }

    /// Returns the code of its error, or "ok".
    std::string connect(std::optional<std::string> unpaid = std::nullopt) {
        request.unpaid = std::move(unpaid);
        try {
            journal::Database database(journal);
            report = own_table::connect(database, request);
        } catch (const Error& error) {
            return error.code();
        }
        follow();
        return "ok";
    }

    void follow(std::chrono::milliseconds time = std::chrono::seconds(5)) {
        for (auto left = time; left.count() > 0; left -= own_table::poll_period) {
            clock.advance(own_table::poll_period);
            follower->poll();
        }
    }

    /// Runs the program's statements, and gives the agent time.
    void write(std::string_view sql) {
        exec(sql);
        follow();
    }

    [[nodiscard]] std::string insert(std::string_view volume, std::string_view key = "NULL") {
        now_s += 61;
        return fmt::format(
            "REPLACE INTO log (id, ml, at) VALUES ({}, {}, {});", key, volume, now_s
        );
    }

    void fill(int rows) {
        exec(fmt::format(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {}) INSERT "
            "INTO log (ml, at) SELECT 100 + i % 300, 1700000000 + i * 61 FROM n",
            rows
        ));
    }

    /// The volumes in the journal. A question mark follows one that will wait as a conflict.
    [[nodiscard]] std::string sent() const {
        return journal::Database(journal).text(
            "SELECT group_concat(volume_ml || iif(legacy_status <> 'new', '?', ''), ' ') FROM pours"
        );
    }

    [[nodiscard]] std::string problem() const {
        journal::Database database(journal);
        return own_table::source_problem(database).value_or(own_table::SourceProblem()).what;
    }
};

}  // namespace tapline::test
