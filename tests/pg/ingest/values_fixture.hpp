// A bar with one journal, whose pours have added values.
#pragma once

#include <string>
#include <tuple>
#include <vector>

#include <fmt/format.h>

#include "central/ingest/settle/group.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

struct ValuesFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    FakeJournal journal{1};

    ValuesFixture() {
        session.run("SET search_path = public");
        furnish(bar);
        journal.hello(session);
    }

    void add(const std::string& id, std::vector<Column> values, std::int64_t volume_ml = 100) {
        RawPour row = pour(static_cast<Seq>(journal.rows().size()) + 1, id, volume_ml);
        row.more = std::move(values);
        journal.add(std::move(row));
    }

    static settle::Prepared prepared(const wire::Batch& rows) {
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        return settle::prepare("tap-1", rows, now.count()).value();
    }

    [[nodiscard]] settle::Prepared batch() const { return prepared(journal.all()); }

    void deliver() {
        const settle::Prepared all = batch();
        std::ignore = ack(settle::settle_group(session, {&all}, {}).at(0));
    }

    void add_rules(const std::string& name, const std::string& base, const std::string& lines) {
        session.query(
            "INSERT INTO tapline.settling_rules (name, body) VALUES ($1, $2)",
            name,
            fmt::format("-- Rules: {}\n-- Based On: {}\n{}\n", name, base, lines)
        );
    }

    std::string stored() {
        return bar.text("SELECT string_agg(added::text, ' ') FROM tapline.pour_value");
    }
};

}  // namespace tapline::test
