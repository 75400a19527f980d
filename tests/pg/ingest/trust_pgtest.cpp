// Codes, certificates and devices in a real database.
#include <atomic>
#include <thread>

#include <catch2/catch.hpp>

#include "central/ingest/fleet/devices/admission.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/fleet/devices/enrollment.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "central/ingest/fleet/devices/retire.hpp"
#include "central/ops/rollback/carry_records.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

using namespace std::chrono_literals;

struct TrustRoom {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    fleet::Issuer issuer{
        trust::make_authority(pki::Key::generate(), SystemClock().now_utc()), "roots", 90h, 90h};

    std::string code(const std::string& name, const std::vector<std::int64_t>& taps = {}) {
        return fleet::invite(session, name, taps, 1h, "tester").code;
    }

    wire::Outcome<wire::Enrolled> enroll(
        pg::Session& on, const std::string& code, const pki::Key& key
    ) {
        wire::EnrollRequest request;
        request.code = code;
        request.csr = pki::Request::make(key);
        return fleet::enroll(on, issuer, request, "10.0.0.7");
    }

    fleet::Caller enrolled(const std::string& name, const pki::Key& key) {
        const auto outcome = enroll(session, code(name), key);
        REQUIRE(outcome.has_value());
        return caller(pki::Certificate::from_pem(outcome.value().certificate));
    }

    /// A certificate of ours that this database knows nothing of.
    fleet::Caller unknown(const std::string& name, const pki::Key& key) {
        const auto request = pki::Request::from_pem(pki::Request::make(key));
        return caller(
            trust::issue_client(issuer.authority, request, name, SystemClock().now_utc(), 50h)
        );
    }

    static fleet::Caller caller(const pki::Certificate& certificate) {
        fleet::Caller made;
        made.name = certificate.common_name();
        made.serial = certificate.serial();
        made.fingerprint = certificate.fingerprint();
        made.key_hash = certificate.public_hash();
        made.not_after = certificate.not_after();
        return made;
    }

    fleet::Standing standing(const fleet::Caller& who) { return fleet::admit(session, who); }
};

std::string outcome_code_of(const wire::Outcome<wire::Enrolled>& outcome) {
    return outcome ? "enrolled" : outcome.error().code;
}

}  // namespace

TEST_CASE("of two devices that race for one code one gets in") {
    TrustRoom room;
    for (int round = 0; round < 5; ++round) {
        const std::string code = room.code("bar-" + std::to_string(round));
        std::atomic<int> in{0};
        std::atomic<int> used{0};
        const auto race = [&] {
            pg::Session session = room.database.connect();
            const auto outcome = room.enroll(session, code, pki::Key::generate());
            in += outcome_code_of(outcome) == "enrolled" ? 1 : 0;
            used += outcome_code_of(outcome) == "code_used" ? 1 : 0;
        };
        std::thread other(race);
        race();
        other.join();
        CHECK(in == 1);
        CHECK(used == 1);
    }
    CHECK(room.bar.number("SELECT count(*) FROM tapline.certificate WHERE state = 'valid'") == 5);
}

TEST_CASE("enrolling a name again puts the new key in the old one's place") {
    TrustRoom room;
    const auto first = room.enrolled("bar-3", pki::Key::generate());
    CHECK(room.standing(first) == fleet::Standing::enrolled);
    const std::string code = room.code("bar-3", {3, 4});
    CHECK(room.standing(first) == fleet::Standing::enrolled);  // not before the code is used
    const auto outcome = room.enroll(room.session, code, pki::Key::generate());
    REQUIRE(outcome_code_of(outcome) == "enrolled");
    CHECK(outcome.value().taps == std::vector<std::int64_t>{3, 4});
    CHECK(room.standing(first) == fleet::Standing::revoked);
}

TEST_CASE("a code and its database row have nothing in common but a hash") {
    TrustRoom room;
    const std::string code = room.code("bar-3");
    const auto row = room.bar.text("SELECT e::text FROM tapline.enrollment e");
    CHECK(row.find(code) == std::string::npos);
    CHECK(row.find(code.substr(8)) == std::string::npos);
    CHECK(outcome_code_of(room.enroll(room.session, "", pki::Key::generate())) == "code_wrong");
    CHECK(
        outcome_code_of(room.enroll(room.session, code.substr(0, 8), pki::Key::generate())) ==
        "code_wrong"
    );
    CHECK(room.bar.number("SELECT attempts FROM tapline.enrollment") == 1);
}

TEST_CASE("a certificate that a backup lacks is never turned away, nor believed too far") {
    TrustRoom room;
    const auto key = pki::Key::generate();
    const auto known = room.enrolled("bar-3", key);
    // Renewed after the backup: the key is known.
    CHECK(room.standing(room.unknown("bar-3", key)) == fleet::Standing::enrolled);
    // Another key under the same name, and a name that nobody knows.
    const auto stranger = room.unknown("bar-3", pki::Key::generate());
    CHECK(room.standing(stranger) == fleet::Standing::pending);
    const auto newcomer = room.unknown("bar-9", pki::Key::generate());
    CHECK(room.standing(newcomer) == fleet::Standing::pending);
    CHECK(room.standing(newcomer) == fleet::Standing::pending);
    CHECK(room.bar.number("SELECT count(*) FROM tapline.certificate WHERE state = 'pending'") == 2);
    CHECK(room.standing(known) == fleet::Standing::enrolled);
    fleet::approve(room.session, {"bar-9"}, "tester");
    CHECK(room.standing(newcomer) == fleet::Standing::enrolled);
    CHECK(room.standing(stranger) == fleet::Standing::pending);
    CHECK_THROWS_AS(fleet::approve(room.session, {"bar-9"}, "tester"), Error);
}

TEST_CASE("revoking shuts out every certificate of a controller, also those not seen yet") {
    TrustRoom room;
    const auto key = pki::Key::generate();
    const auto known = room.enrolled("bar-3", key);
    const std::string open = room.code("bar-3");
    CHECK(fleet::revoke(room.session, "bar-3", "stolen", "tester"));
    const std::string code = room.code("bar-3");
    CHECK_FALSE(fleet::revoke(room.session, "bar-3", "again", "tester"));
    CHECK(room.bar.text("SELECT status_reason FROM tapline.controller") == "stolen");
    CHECK(outcome_code_of(room.enroll(room.session, code, pki::Key::generate())) == "code_expired");
    CHECK(room.standing(known) == fleet::Standing::revoked);
    CHECK(room.standing(room.unknown("bar-3", key)) == fleet::Standing::revoked);
    CHECK(room.standing(room.unknown("bar-3", pki::Key::generate())) == fleet::Standing::revoked);
    CHECK(outcome_code_of(room.enroll(room.session, open, pki::Key::generate())) == "code_expired");
    wire::RenewRequest request;
    request.csr = pki::Request::make(key);
    CHECK(outcome_code_of(fleet::renew(room.session, room.issuer, known, request)) == "revoked");
    CHECK_THROWS_AS(fleet::approve(room.session, {"bar-3"}, "tester"), Error);
    CHECK_THROWS_AS(fleet::revoke(room.session, "nobody", "x", "tester"), Error);
    // The way back is a new code, and a new key.
    const auto back = room.enrolled("bar-3", pki::Key::generate());
    CHECK(room.standing(back) == fleet::Standing::enrolled);
    CHECK(room.standing(known) == fleet::Standing::revoked);
    CHECK(
        room.bar.number("SELECT count(*) FROM tapline.controller_event WHERE "
                        "action = 'revoked' AND who = 'tester' AND detail = 'stolen'") == 1
    );
}

TEST_CASE("a retired device is still heard, and its name is never given to another") {
    TrustRoom room;
    const auto key = pki::Key::generate();
    const auto known = room.enrolled("bar-3", key);
    const std::string open = room.code("bar-3");
    fleet::retire(room.session, "bar-3", "drowned", "tester");
    CHECK(room.standing(known) == fleet::Standing::enrolled);
    wire::RenewRequest request;
    request.csr = pki::Request::make(key);
    CHECK(outcome_code_of(fleet::renew(room.session, room.issuer, known, request)) == "enrolled");
    CHECK(outcome_code_of(room.enroll(room.session, open, pki::Key::generate())) == "code_expired");
    CHECK_THROWS_AS(room.code("bar-3"), Error);
    CHECK_THROWS_AS(fleet::approve(room.session, {"bar-3"}, "tester"), Error);
    // A key that this database doesn't know waits for an operator, as ever.
    CHECK(room.standing(room.unknown("bar-3", pki::Key::generate())) == fleet::Standing::pending);
    CHECK(fleet::revoke(room.session, "bar-3", "stolen after all", "tester"));
    CHECK(
        room.bar.text("SELECT status || status_reason FROM tapline.controller") == "retireddrowned"
    );
    CHECK(room.standing(known) == fleet::Standing::revoked);
    CHECK_THROWS_AS(room.code("bar-3"), Error);
    CHECK_THROWS_AS(fleet::retire(room.session, "bar-3", "x", "tester"), Error);
}

TEST_CASE("a renewal keeps the key, both certificates count, and the grace time has an end") {
    TrustRoom room;
    const auto key = pki::Key::generate();
    const auto known = room.enrolled("bar-3", key);
    wire::RenewRequest request;
    request.csr = pki::Request::make(key);
    const auto outcome = fleet::renew(room.session, room.issuer, known, request);
    REQUIRE(outcome_code_of(outcome) == "enrolled");
    const auto next = TrustRoom::caller(pki::Certificate::from_pem(outcome.value().certificate));
    CHECK(room.standing(next) == fleet::Standing::enrolled);
    CHECK(room.standing(known) == fleet::Standing::enrolled);  // the answer may have been lost
    auto late = known;
    late.not_after = SystemClock().now_utc() - 91h;
    // The key has a newer certificate, which a device with a read-only root has forgotten.
    CHECK(outcome_code_of(fleet::renew(room.session, room.issuer, late, request)) == "enrolled");
    room.session.run("UPDATE tapline.certificate SET not_after = now() - interval '91 hours'");
    CHECK(outcome_code_of(fleet::renew(room.session, room.issuer, late, request)) == "grace_over");
    late.not_after = SystemClock().now_utc() - 89h;
    CHECK(outcome_code_of(fleet::renew(room.session, room.issuer, late, request)) == "enrolled");
    request.csr = pki::Request::make(pki::Key::generate());
    CHECK(
        outcome_code_of(fleet::renew(room.session, room.issuer, known, request)) == "not_same_key"
    );
    request.csr = "nonsense";
    CHECK(
        outcome_code_of(fleet::renew(room.session, room.issuer, known, request)) == "bad_request"
    );
}

TEST_CASE("a pour for a tap that isn't on its controller's list waits; without a list all settle") {
    TrustRoom room;
    furnish(room.bar);
    room.bar.keg(2, 50'000, 45'000);
    room.bar.tap(2, 2);
    FakeJournal journal(1);
    journal.add(pour(1, "a", 100));
    auto foreign = pour(2, "b", 200);
    set(foreign, "tap_id", std::int64_t{2});
    journal.add(foreign);
    FakeJournal free_journal(2, "tap-9");
    auto other = pour(1, "c", 300);
    set(other, "tap_id", std::int64_t{2});
    free_journal.add(other);
    journal.hello(room.session);
    free_journal.hello(room.session);
    fleet::set_taps(room.session, "tap-1", {1, 7}, "tester");
    settle::Settler settler(options_for(room.database.url()));
    wait_ready(settler);
    const auto answer = ack(send(settler, "tap-1", journal.all()));
    REQUIRE(answer.quarantined.size() == 1);
    CHECK(answer.quarantined[0].seq == 2);
    CHECK(answer.quarantined[0].code == "tap_not_yours");
    CHECK(ack(send(settler, "tap-9", free_journal.all())).quarantined.empty());
    CHECK(room.bar.number("SELECT count(*) FROM pours") == 2);
    CHECK(room.bar.keg_volume_ml(1) == 50'000 - 100);
    CHECK(room.bar.keg_volume_ml(2) == 50'000 - 300);
}

TEST_CASE("a new code without taps leaves those that the controller has") {
    TrustRoom room;
    std::ignore = room.code("bar-3", {3, 4});
    std::ignore = room.code("bar-3");
    CHECK(fleet::list_controllers(room.session)[0].taps == std::vector<std::int64_t>{3, 4});
    std::ignore = room.code("bar-3", {5});
    CHECK(fleet::list_controllers(room.session)[0].taps == std::vector<std::int64_t>{5});
    fleet::set_taps(room.session, "bar-3", {}, "tester");
    CHECK(fleet::list_controllers(room.session)[0].taps.empty());
}

TEST_CASE("a working device keeps its taps and its bar until its new code is used") {
    TrustRoom room;
    std::ignore = room.enrolled("bar-3", pki::Key::generate());
    fleet::set_taps(room.session, "bar-3", {1}, "tester");
    const auto place = [&room] {
        return room.bar.text(
            "SELECT concat(bar, array_agg(tap_id)) FROM tapline.controller, tapline.controller_tap "
            "GROUP BY bar"
        );
    };
    std::ignore = room.code("bar-3", {9});
    const auto made = fleet::invite(room.session, {"bar-3", {2}, "Old Town"}, 1h, "tester");
    CHECK(made.replaces_device);
    CHECK(place() == "{1}");
    REQUIRE(
        outcome_code_of(room.enroll(room.session, made.code, pki::Key::generate())) == "enrolled"
    );
    CHECK(place() == "Old Town{2}");
}

TEST_CASE("names and lists of taps have limits") {
    TrustRoom room;
    for (const auto* name : {"", "bar 3", "bar/3", "b\xc3\xa4r"}) {
        CHECK_THROWS_AS(room.code(name), Error);
    }
    CHECK_THROWS_AS(room.code(std::string(65, 'x')), Error);
    CHECK_NOTHROW(room.code(std::string(64, 'x')));
    CHECK_THROWS_AS(room.code("many", std::vector<std::int64_t>(501, 1)), Error);
    room.session.run("UPDATE tapline.controller SET status = 'retired'");
    CHECK_THROWS_AS(room.code(std::string(64, 'x')), Error);
    CHECK(fleet::list_controllers(room.session).size() == 1);
}

TEST_CASE("a rollback carries image tokens, the devices' roots and alerts") {
    TrustRoom failed;
    TrustRoom restored;
    const auto token = fleet::create_image_token(failed.session, 2, 1, "tester");
    static_cast<void>(failed.enroll(failed.session, token.code, pki::Key::generate()));
    static_cast<void>(failed.enroll(failed.session, token.code, pki::Key::generate()));
    fleet::retire(failed.session, "device", "drowned", "tester");
    failed.session.run(R"sql(
UPDATE tapline.certificate SET root_ids = '{a,b}', issuer_id = 'a';
INSERT INTO tapline.device_trust SELECT name, '{a}', 'a', NULL, false FROM tapline.controller;
INSERT INTO tapline.served_trust VALUES (true, '{a,b}', 'a');
INSERT INTO tapline.alert VALUES ('silent', 'x', '', 'x', '', 'firing', now(), NULL, false);
INSERT INTO tapline.alert_outbox (receiver, message) VALUES ('r', 'unsent');
)sql");
    restored.session.run(R"sql(
INSERT INTO tapline.setting (key, value) VALUES ('announced_address', 'https://withdrawn.example');
INSERT INTO tapline.alert_outbox (receiver, message) VALUES ('r', 'sent');
)sql");
    const pg::Transaction reading(failed.session);
    pg::Transaction writing(restored.session);
    change::carry_records(failed.session, restored.session, {});
    writing.commit();

    CHECK(
        restored.session.run("SELECT FROM tapline.controller WHERE status = 'retired'").rows() == 1
    );
    CHECK(fleet::list_image_tokens(restored.session).at(0).state == "used_up");
    CHECK(fleet::pending_image_devices(restored.session).size() == 1);
    const auto rows = restored.session.run(R"sql(
SELECT DISTINCT concat_ws(' ', k.root_ids, k.issuer_id, d.root_ids, s.root_ids, a.state, o.message,
    (SELECT value FROM tapline.setting WHERE key = 'announced_address'))
FROM tapline.certificate k, tapline.device_trust d, tapline.served_trust s, tapline.alert a, tapline.alert_outbox o
)sql");
    REQUIRE(rows.rows() == 1);
    CHECK(std::string(rows[0].text(0)) == "{a,b} a {a} {a,b} firing unsent");
}

}  // namespace tapline::test
