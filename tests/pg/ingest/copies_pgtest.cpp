// Copies of one journal on several controllers: each gets an id, and shared rows count once.
#include "central/ingest/fleet/copies.hpp"
#include "central/ingest/settle/group.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/epochs_room.hpp"

namespace tapline::test {

namespace {

/// tap-1 has settled three rows, and then `image` is copied.
struct CopiedImage : EpochsRoom {
    Device original = settled(3);
    Device image = original;

    CopiedImage() { image.fingerprint = "pi-2"; }

    std::optional<wire::NewJournal> offer(const std::string& controller = "tap-2") {
        auto message = image.hello();
        message.capabilities.emplace_back(wire::new_journal_capability);
        return problem(fleet::hello(session, controller, message)).new_journal;
    }

    Seq cursor_of(const wire::NewJournal& copy) {
        auto message = image.hello();
        message.journal_id = copy.journal_id;
        message.epoch = copy.epoch;
        return fleet::hello(session, "tap-2", message).value().cursor;
    }

    [[nodiscard]] wire::Batch batch_of(const wire::NewJournal& copy) const {
        auto batch = image.rest();
        batch.journal_id = copy.journal_id;
        batch.epoch = copy.epoch;
        return batch;
    }

    /// One row can be charged, and the other has an unknown card.
    void add_unsent_rows() {
        RawPour unknown = pour(5, "id-5", 100);
        set(unknown, "card_uid", Text{"00000000"});
        for (Device* device : {&original, &image}) {
            device->add(4, "id-4");
            device->journal.add(unknown);
        }
    }

    void give_copy_another_tap() {
        session.run("INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('tap-2', 2)");
    }
};

}  // namespace

TEST_CASE_METHOD(CopiedImage, "A copy starts after its acknowledged rows and raises no alarm") {
    const auto copy = offer().value();
    CHECK(fleet::is_copy_id(copy.journal_id));
    CHECK(offer() == copy);
    CHECK(offer("tap-3").value().journal_id != copy.journal_id);
    CHECK(cursor_of(copy) == 3);
    CHECK(hello(original).empty());
    CHECK(fleet::list_forks(session, false).empty());
    CHECK(bar.number("SELECT count(*) FROM tapline.gap") == 0);

    for (std::int64_t flashed = 2; flashed <= fleet::max_grants_per_hour; ++flashed) {
        const auto again = offer().value();
        CHECK(again == wire::NewJournal{copy.journal_id, flashed});
        CHECK(cursor_of(again) == 3);
    }
    CHECK(!offer());
}

TEST_CASE_METHOD(CopiedImage, "A copy resends acknowledged rows that central has lost") {
    image.add(4, "lost");
    image.acked = 4;
    CHECK(cursor_of(offer().value()) == 0);
    original.add(4, "other-4");
    original.add(5, "other-5");
    send_rest(original);
    const auto copy = offer().value();
    CHECK(cursor_of(copy) == 0);
    image.acked = 0;
    CHECK(ack(test::send(settler, "tap-2", batch_of(copy))).acked_through == 4);
    CHECK(
        pours() +
            bar.number("SELECT count(*) FROM tapline.quarantine WHERE code = 'history_lapse'") ==
        6
    );
}

TEST_CASE_METHOD(CopiedImage, "Equal hardware gets a new id only with another sign of a copy") {
    image.fingerprint = original.fingerprint;
    CHECK(!offer());
    CHECK(!offer());
    SECTION("the owner is heard again") {
        CHECK(hello(original).empty());
    }
    SECTION("the image is older than the cursor") {
        original.add(4, "id-4");
        send_rest(original);
    }
    SECTION("the owner is retired") {
        session.run("UPDATE tapline.controller SET status = 'retired' WHERE name = 'tap-1'");
    }
    SECTION("the device waits for approval") {
        session.run("UPDATE tapline.controller SET status = 'pending' WHERE name = 'tap-2'");
    }
    CHECK(offer());
}

TEST_CASE_METHOD(
    CopiedImage, "An original with a wrong token keeps its id although it has copies"
) {
    REQUIRE(offer());
    image.fingerprint = original.fingerprint;
    CHECK(!offer("tap-3"));
}

TEST_CASE_METHOD(CopiedImage, "A hello that can't take a new id registers no journal") {
    CHECK(problem(fleet::hello(session, "tap-2", image.hello())).new_journal);
    CHECK(bar.number("SELECT count(*) FROM tapline.journal") == 1);
    CHECK(fleet::list_forks(session, false).at(0).state == "shown_elsewhere");
}

TEST_CASE_METHOD(CopiedImage, "Unsent rows of an image count once in any order") {
    add_unsent_rows();
    const auto copy = offer().value();
    give_copy_another_tap();
    SECTION("the original comes first") {
        send_rest(original);
        CHECK(ack(test::send(settler, "tap-2", batch_of(copy))).quarantined.empty());
    }
    SECTION("the copy comes first, after a downgrade has lost the marks") {
        session.run("UPDATE tapline.journal SET copied_through = NULL");
        CHECK(cursor_of(copy) == 3);
        CHECK(ack(test::send(settler, "tap-2", batch_of(copy))).quarantined.size() == 2);
        CHECK(send_rest(original).quarantined.empty());
        CHECK(bar.text("SELECT journal_id FROM tapline.release WHERE seq = 4") == copy.journal_id);
    }
    SECTION("both are in one transaction") {
        const std::int64_t now_us = SystemClock().now_utc().time_since_epoch().count() * 1'000;
        const auto first = settle::prepare("tap-2", batch_of(copy), now_us).value();
        const auto second = settle::prepare("tap-1", original.rest(), now_us).value();
        for (const auto& outcome : settle::settle_group(session, {&first, &second}, {})) {
            CHECK(ack(outcome).acked_through == 5);
        }
    }
    CHECK(bar.balance_cents(1) == 10'000 - 4 * 45);
    CHECK(bar.quarantined_code() == "unknown_card");
}

TEST_CASE_METHOD(CopiedImage, "A dismissed pour isn't charged when another copy sends it") {
    add_unsent_rows();
    const auto copy = offer().value();
    give_copy_another_tap();
    CHECK(ack(test::send(settler, "tap-2", batch_of(copy))).quarantined.size() == 2);
    session.run("UPDATE tapline.quarantine SET state = 'dismissed'");
    CHECK(send_rest(original).quarantined.empty());
    CHECK(pours() == 3);
}

}  // namespace tapline::test
