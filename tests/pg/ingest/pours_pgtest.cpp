// Searching, explaining and correcting settled pours, and marking their flags as seen.
#include <algorithm>
#include <set>
#include <thread>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/pours/correction.hpp"
#include "central/ingest/pours/explain.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/pours_csv.hpp"
#include "central/ingest/pours/search.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/within.hpp"

namespace tapline::test::settled_pours {

namespace {

using pours::CorrectionRequest;
using pours::Filter;

/// Guest 1 has poured "a" (1 l for 4.50) at tap 1, and guest 2 "b" (2 l for 18.00) at tap 2.
struct PoursFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    LaterBar later{session};
    settle::Settler settler{options_for(database.url())};
    FakeJournal journal{1};

    explicit PoursFixture(const std::string& revision = "0001") {
        furnish(bar);
        bar.guest(2, 10'000);
        bar.card("aa.BB.01", 2);
        bar.keg(2, 50'000, 900);
        bar.tap(2, 2);
        raise_bar(session, revision);
        if (revision != "0001") {
            later.visit(1, 1, "8c5efc0c", "2026-11-20T17:00:00Z");
            later.visit(2, 2, "aa.BB.01", "2026-11-20T17:00:00Z");
        }
        journal.hello(session);
        wait_ready(settler);
        drink("a", 1'000);
        drink("b", 2'000, 2);
    }

    void drink(
        const std::string& id,
        std::int64_t volume_ml,
        std::int64_t guest = 1,
        std::int64_t tail_ml = 0
    ) {
        const auto seq = static_cast<Seq>(journal.rows().size()) + 1;
        RawPour row = pour(seq, id, volume_ml);
        set(row, "card_uid", Text{guest == 1 ? "8c5efc0c" : "aa.BB.01"});
        set(row, "tap_id", guest);
        set(row, "tail_volume_ml", tail_ml);
        set(row, "price_cents", volume_ml * 450 * guest / 1'000);
        journal.add(row);
        (void)ack(send(settler, journal.controller(), journal.batch(seq, seq)));
    }

    pours::Store store() { return pours::Store(session); }

    pours::Effect apply(const CorrectionRequest& request) {
        return pours::apply_correction(store(), request);
    }

    std::string accounts() {
        return fmt::format(
            "{} {} {} {}",
            bar.balance_cents(1),
            bar.balance_cents(2),
            bar.keg_volume_ml(1),
            bar.keg_volume_ml(2)
        );
    }

    template <typename Member, typename Given>
    std::string find(Member Filter::*member, const Given& value, Filter filter = {}) {
        filter.*member = value;
        std::string ids;
        for (const auto& found : pours::search(store(), filter).pours) {
            ids += found.client_tx_id;
        }
        return ids;
    }
};

constexpr const char* as_settled = "9550 8200 49000 48000";

CorrectionRequest voiding(const std::string& id) {
    CorrectionRequest request;
    request.id = id;
    request.kind = pours::CorrectionKind::void_pour;
    request.who = "anna";
    request.reason = "a test";
    return request;
}

template <typename Member, typename Given>
CorrectionRequest amending(
    const std::string& id, Member CorrectionRequest::*member, const Given& value
) {
    CorrectionRequest request = voiding(id);
    request.kind = pours::CorrectionKind::amend;
    request.*member = value;
    return request;
}

template <typename Work>
std::string error_of(const Work& work) {
    try {
        (void)work();
    } catch (const Error& error) {
        return error.code();
    }
    return "none";
}

std::string refusal(PoursFixture& f, const CorrectionRequest& request) {
    return error_of([&] { return f.apply(request); });
}

// The number of guests and visits whose sums at the till differ from those in pours.
constexpr const char* till_differences_sql = R"sql(
SELECT count(*) FROM (
    SELECT FROM (
        SELECT guest_id, visit_id, volume_ml, amount_charged * 100 AS cents FROM pours WHERE sync_status = 'synced'
        UNION ALL
        SELECT e.guest_id, e.visit_id, -e.volume_ml, -e.amount_cents
        FROM audit_logs, json_to_record(details::json) AS e(guest_id uuid, visit_id uuid, volume_ml int, amount_cents int)
        WHERE action = 'pos_stub_pour_notified') s
    GROUP BY guest_id, visit_id HAVING sum(volume_ml) <> 0 OR sum(cents) <> 0) d
)sql";

// Copies pour "a" 10,050 times, two to an hour and out of order.
constexpr const char* many_pours_sql = R"sql(
SET session_replication_role = replica;
INSERT INTO pours SELECT md5(n::text)::uuid, n, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at FROM pours, generate_series(3, 10052) n WHERE client_tx_id = 'a';
INSERT INTO tapline.receipt SELECT md5(n::text)::uuid, journal_id, epoch, n, revision, row_hash, guest_id, keg_id, volume_ml,
    amount, price_per_liter, 0, 'exact', NULL, corrected_at + (n * 1013 % 5025 - 1000) * interval '1 hour'
FROM tapline.receipt, generate_series(3, 10052) n WHERE seq = 1;
ANALYZE pours, tapline.receipt
)sql";

}  // namespace

TEST_CASE("Corrections keep balances, kegs, visits and the till right", "[pours]") {
    const std::string revision = GENERATE("0001", "0002", "0004", "0012", "0016");
    CAPTURE(revision);
    PoursFixture f(revision);
    const std::string receipts_sql =
        "SELECT string_agg(r::text, '' ORDER BY seq) FROM tapline.receipt r";
    const std::string receipts = f.bar.text(receipts_sql);
    if (revision >= "0004") {
        f.session.run("UPDATE pours SET short_id = 'SAME0001'");
        CHECK(refusal(f, voiding("same0001")) == "ambiguous_pour");
    }
    const std::vector<std::pair<CorrectionRequest, std::string>> steps{
        {amending("a", &CorrectionRequest::card, "AA BB 01"), "10000 7750 49000 48000"},
        {amending("a", &CorrectionRequest::keg_id, keg_id(2)), "10000 7300 50000 47000"},
        {voiding("a"), "10000 8200 50000 48000"},
        {amending("a", &CorrectionRequest::volume_ml, 500), "10000 7750 50000 47500"},
        {amending("a", &CorrectionRequest::amount_cents, 100), "10000 8100 50000 47500"}};
    const pours::Store store = f.store();
    for (const auto& [request, accounts] : steps) {
        CHECK(pours::apply_correction(store, request).changed);
        CHECK_FALSE(pours::apply_correction(store, request).changed);
        CHECK(f.accounts() == accounts);
        CHECK((revision < "0012" || f.bar.number(till_differences_sql) == 0));
    }
    CHECK(
        f.bar.text("SELECT sum(amount_charged) || ' ' || sum(volume_ml) FROM pours") == "19.00 2500"
    );
    if (revision != "0001") {
        CHECK(f.bar.text("SELECT visit_id FROM pours WHERE client_tx_id = 'a'") == visit_id(2));
    }
    CHECK(f.bar.text(receipts_sql) == receipts);
    const auto explanation = pours::explain(store, "a");
    CHECK(explanation.corrections.size() == steps.size());
    CHECK(explanation.first_charge.guest_id == guest_id(1));
    CHECK(explanation.pour.guest_name == "Guest 2");
    CHECK(explanation.pour.card_uid == "8c5efc0c");
    CHECK(explanation.card_tenure.since_us.has_value() == (revision != "0001"));
    CHECK(f.find(&Filter::card, "8c5efc0c") == "a");
    CHECK(f.find(&Filter::guest, guest_id(1)) == "a");
    CHECK(f.find(&Filter::guest, guest_id(2)) == "ba");
    CHECK(f.find(&Filter::corrected, true) == "a");

    // The same pour from another journal is still a duplicate.
    FakeJournal copy(2, "tap-2");
    copy.hello(f.session);
    copy.add(f.journal.rows().front());
    (void)ack(send(f.settler, copy.controller(), copy.all()));
    CHECK(f.bar.quarantined_code().empty());
    CHECK(f.accounts() == steps.back().second);
}

TEST_CASE("An empty session that is given a volume becomes a sale", "[pours]") {
    PoursFixture f("0016");
    f.later.open_shift("2026-11-20T16:00:00Z");
    f.drink("c", 0);
    CHECK_FALSE(f.apply(amending("c", &CorrectionRequest::volume_ml, 400)).in_z_report);
    CHECK(f.bar.text("SELECT sync_status FROM pours WHERE client_tx_id = 'c'") == "synced");
    CHECK(f.bar.number(till_differences_sql) == 0);
    f.later.close_shift("2100-01-01");
    CHECK(f.later.make_z_reports() == 2'430);
    CHECK(f.apply(voiding("c")).in_z_report);
}

TEST_CASE("A preview writes nothing, and a concurrent correction makes it stale", "[pours]") {
    PoursFixture f;
    CorrectionRequest request = voiding("a");
    const auto preview = pours::preview_correction(f.store(), request);
    CHECK(preview.balances.at(0).balance_cents == 10'000);
    CHECK(preview.kegs.at(0).left_ml == 50'000);
    CHECK(f.accounts() == as_settled);
    request.token = preview.token;

    pg::Session other = f.database.connect();
    pg::Transaction transaction(f.session);
    f.apply(amending("a", &CorrectionRequest::guest, "2 GUEST"));
    std::string code;
    std::thread rival([&] {
        code = error_of([&] { return pours::apply_correction(pours::Store(other), request); });
    });
    const std::string waits_sql =
        fmt::format("SELECT cardinality(pg_blocking_pids({}))", other.backend_pid());
    CHECK(within(std::chrono::seconds(9), [&] { return f.bar.number(waits_sql) > 0; }));
    transaction.commit();
    rival.join();
    CHECK(code == "stale_preview");
    CHECK(f.accounts() == "10000 7750 49000 48000");
}

TEST_CASE("A refused correction changes nothing", "[pours]") {
    PoursFixture f;
    CHECK(refusal(f, voiding("")) == "no_such_pour");
    CHECK(refusal(f, amending("a", &CorrectionRequest::reason, " ")) == "no_reason");
    CHECK(refusal(f, amending("a", &CorrectionRequest::reason, "no values")) == "bad_correction");
    CHECK(
        refusal(f, amending("a", &CorrectionRequest::volume_ml, max_volume_ml + 1)) ==
        "bad_correction"
    );
    CHECK(refusal(f, amending("a", &CorrectionRequest::amount_cents, -1)) == "bad_correction");
    CHECK(refusal(f, amending("a", &CorrectionRequest::guest, guest_id(9))) == "unknown_guest");
    CHECK(refusal(f, amending("a", &CorrectionRequest::guest, "guest")) == "ambiguous_guest");
    CHECK(refusal(f, amending("a", &CorrectionRequest::card, "ffff")) == "unknown_guest");
    CHECK(refusal(f, amending("a", &CorrectionRequest::keg_id, "7")) == "unknown_keg");
    CorrectionRequest wordy = voiding("a");
    wordy.reason.assign(pours::max_reason_bytes + 1, 'x');
    CHECK(refusal(f, wordy) == "bad_correction");
    const std::vector<std::pair<std::string, std::string>> obstacles{
        {"INSERT INTO tapline.hold (reason, opened_by) VALUES ('x', 'x')", "hold"},
        {"UPDATE pours SET amount_charged = 0", "pour_changed"},
        {"ALTER TABLE guests ADD CHECK (balance < 100)", "out_of_range"},
        {"INSERT INTO tapline.period VALUES (1, now(), 'x', 'x')", "period_closed"},
        {fmt::format("UPDATE tapline.receipt SET guest_id = '{}'", pours::erased_guest_id),
         "guest_erased"}};
    for (const auto& [sql, code] : obstacles) {
        const pg::Transaction undone(f.session, sql);
        CHECK(refusal(f, voiding("a")) == code);
        CHECK(f.accounts() == as_settled);
        CHECK(f.bar.number("SELECT count(*) FROM tapline.correction") == 0);
    }
    f.apply(voiding("b"));
    f.session.query(
        "UPDATE tapline.correction SET number = $1", pours::max_corrections_per_pour - 1
    );
    f.apply(amending("b", &CorrectionRequest::volume_ml, max_volume_ml));
    CHECK(refusal(f, voiding("b")) == "too_many_corrections");
    const std::string key =
        f.bar.text("DELETE FROM pours WHERE client_tx_id = 'a' RETURNING pour_id");
    CHECK(refusal(f, voiding(key)) == "pour_gone");
}

TEST_CASE("A void doesn't repeat a refund that the section `correct` has booked", "[pours]") {
    PoursFixture f;
    const std::string key = pours::find_pour(f.store(), "a").pour_id;
    f.session.exec(
        f.store().rules().correct,
        "{" + key + "}",
        "{" + guest_id(1) + "}",
        "{450}",
        "{400}",
        "anna",
        "price"
    );
    CHECK_FALSE(f.apply(amending("a", &CorrectionRequest::amount_cents, 400)).changed);
    CHECK(f.apply(voiding("a")).earlier_refund_cents == 50);
    CHECK(f.bar.balance_cents(1) == 10'000);
    CHECK(f.bar.text("SELECT sum(amount) FROM transactions") == "0.00");
    CHECK(f.apply(amending("a", &CorrectionRequest::volume_ml, 1'000)).after.amount_cents == 400);
}

TEST_CASE("Pours are found by card, guest, tap, time, amount and id", "[pours]") {
    PoursFixture f;
    CHECK(f.find(&Filter::card, "8C:5E:FC:0C") == "a");
    CHECK(f.find(&Filter::card, "aabb01") == "b");
    CHECK(f.find(&Filter::guest, "gue") == "ba");
    CHECK(f.find(&Filter::guest, "guest 2") == "b");
    CHECK(f.find(&Filter::tap_id, 1) == "a");
    CHECK(f.find(&Filter::min_cents, 451) == "b");
    CHECK(f.find(&Filter::max_cents, 450) == "a");
    const auto first = pours::find_pour(f.store(), "a");
    CHECK(f.find(&Filter::id, upper_case(first.pour_id)) == "a");
    CHECK(f.find(&Filter::from_us, first.time_us) == "ba");
    CHECK(f.find(&Filter::until_us, first.time_us).empty());
    for (const std::string text : {"%", "_", "'\\{}", "\xff"}) {
        for (const auto member : {&Filter::id, &Filter::card, &Filter::guest}) {
            CHECK(f.find(member, text).empty());
        }
    }
    CHECK(error_of([&] { return f.find(&Filter::after, "12"); }) == "bad_page");
    CHECK(error_of([&] { return f.find(&Filter::limit, pours::max_page_size + 1); }) == "bad_page");
    for (int guest = 3; guest <= pours::max_matching_guests; ++guest) {
        f.bar.guest(guest, 0);
    }
    CHECK(f.find(&Filter::guest, "guest") == "ba");
    f.bar.guest(999, 0);
    CHECK(error_of([&] { return f.find(&Filter::guest, "guest"); }) == "too_many_guests");
}

TEST_CASE("Pages give each of a busy card's pours once, newest first", "[pours]") {
    PoursFixture f;
    f.session.run(many_pours_sql);
    const pours::Store store = f.store();
    Filter filter;
    filter.card = "8c5efc0c";
    filter.guest = guest_id(1);
    filter.limit = pours::max_page_size;
    std::vector<std::int64_t> times;
    std::set<std::string> ids;
    do {
        const auto page = pours::search(store, filter);
        for (const auto& found : page.pours) {
            times.push_back(found.time_us);
            ids.insert(found.client_tx_id);
        }
        filter.after = page.next;
    } while (!filter.after.empty() && times.size() < 20'000);
    std::string exported;
    for (pours::PoursCsv csv(filter, false, std::ssize(ids)); !csv.is_done();) {
        const std::string lines = csv.next_lines(store);
        CHECK(std::ranges::count(lines, '\n') <= pours::max_page_size + 1);
        exported += lines;
    }
    CHECK(std::ranges::count(exported, '\n') == std::ssize(ids) + 1);
    CHECK(error_of([&] {
              return pours::PoursCsv(filter, false, 999).next_lines(store);
          }) == "too_many_pours");
    CHECK_THAT(
        split_at(exported, '\r').at(1),
        Catch::Matches(R"(\n.*,\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d+\.\d{3},\d+\.\d\d,"8C:5E:FC:0C")")
    );
    CHECK(times.size() == 10'051);
    CHECK(ids.size() == 10'051);
    CHECK(std::is_sorted(times.rbegin(), times.rend()));
    // Tap 2 hasn't been used for months.
    f.session.run("UPDATE tapline.receipt SET corrected_at = '2028-01-01' WHERE seq = 10052");
    CHECK(f.find(&Filter::tap_id, 2) == "b");
    CHECK(f.find(&Filter::min_cents, 451) == "b");
}

TEST_CASE("A flag stays unseen until it is marked, however old it is", "[pours]") {
    PoursFixture f;
    CHECK(
        joined(pours::flag_names(~0)) ==
        f.bar.text("SELECT array_to_string(tapline.flag_names(-1), ', ')")
    );
    f.session.run("UPDATE guests SET balance = 0, is_active = false");
    f.drink("c", 100);
    f.session.run(
        "UPDATE tapline.receipt SET settled_at = settled_at - interval '9 days';"
        " UPDATE tapline.flag_watermark SET seen_before = seen_before - interval '9 days'"
    );
    const auto shown = pours::count_unseen(f.session);
    CHECK(shown.pours == 1);
    f.drink("d", 100);
    const pours::SeenRequest request{
        std::nullopt, settle::flag_overdrawn, shown.through_us, "anna"};
    CHECK(pours::mark_seen(f.session, request) == 1);
    CHECK(pours::mark_seen(f.session, request) == 0);
    Filter unseen;
    unseen.unseen = true;
    CHECK(f.find(&Filter::flags, settle::flag_overdrawn, unseen) == "d");
    CHECK(f.find(&Filter::flags, settle::flag_overdrawn) == "dc");
    CHECK(f.find(&Filter::unseen, true) == "dc");
    f.apply(voiding("c"));
    CHECK(f.find(&Filter::unseen, true) == "d");
    CHECK(pours::count_unseen(f.session).pours == 1);
    CHECK(
        f.bar.number(
            "SELECT (seen_before > now() - interval '2 days')::int FROM tapline.flag_watermark"
        ) == 1
    );
}

TEST_CASE("An overdraft by a small tail keeps its flag, but nobody has to see it", "[pours]") {
    PoursFixture f;
    f.session.run("UPDATE guests SET balance = 1.79");
    f.drink("c", 403, 1, 5);
    CHECK(f.find(&Filter::flags, settle::flag_overdrawn) == "c");
    CHECK(pours::count_unseen(f.session).pours == 0);
    f.drink("d", 403, 1, 5);
    CHECK(f.find(&Filter::unseen, true) == "d");
    CHECK(pours::mark_seen(f.session, {std::nullopt, pours::reported_flags, {}, "anna"}) == 1);
}

TEST_CASE("Days, times and amounts are read as people type them", "[pours]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    const pg::Transaction frozen(session, "SET LOCAL TimeZone = 'Europe/Berlin'");
    const auto start = [&](const std::string& text) { return pours::parse_time_us(session, text); };
    const auto long_day = pours::parse_day(session, "2026-10-25");
    CHECK(long_day.until_us - long_day.from_us == 25 * 3'600'000'000);
    CHECK(start("2026-10-24T22:00:00Z") == long_day.from_us);
    CHECK(start("2026-10-25 00:00") == long_day.from_us);
    CHECK(pours::parse_day(session, "yesterday").until_us == start("today"));
    for (const pg::Row row :
         session.run("SELECT to_char(current_date - n, 'FMDay'), current_date - n, current_date - "
                     "n % 7 FROM generate_series(1, 7) n")) {
        CHECK(start(fmt::format("last {}", row.text(0))) == start(std::string(row.text(1))));
        CHECK(start(std::string(row.text(0))) == start(std::string(row.text(2))));
    }
    const auto time_error = [&](const std::string& text) {
        return error_of([&] { return start(text); });
    };
    for (const std::string text : {"", "2026-02-30", "infinity", "01-02-03", "last today"}) {
        CHECK(time_error(text) == "bad_day");
    }
    CHECK(time_error("2026-10-25 25:00") == "bad_time");
    CHECK(parse_cents("86,4") == 8'640);
    CHECK(parse_cents("99999999.99") == 9'999'999'999);
    for (const std::string text : {"", "-1", "1,000", "1e3", "100000000"}) {
        const auto code = error_of([&] { return parse_cents(text); });
        CHECK(code == "bad_amount");
    }
}

}  // namespace tapline::test::settled_pours
