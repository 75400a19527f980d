#include "common/wire/wire.hpp"

#include <bit>
#include <expected>
#include <limits>
#include <random>

#include <catch2/catch.hpp>

#include "common/error.hpp"
#include "common/wire/row_size.hpp"
#include "common/wire/wire_json.hpp"
#include "common/wire/wire_value.hpp"
#include "tests/support/seed.hpp"

using namespace tapline;  // NOLINT(google-build-using-namespace): test file

namespace {

Value random_value(std::mt19937_64& random) {
    const auto bytes = [&] {
        std::string text(static_cast<std::size_t>(random() % 40), '\0');
        for (auto& c : text) {
            c = static_cast<char>(random() % 256);
        }
        return text;
    };
    switch (random() % 7) {
        case 0:
            return static_cast<std::int64_t>(random());
        case 1:
            return std::int64_t{1} << (random() % 63);
        case 2:
            return std::bit_cast<double>(random() & 0x7FEFFFFFFFFFFFFFULL);
        case 3:
            return static_cast<double>(random() % 1000);
        case 4:
            return Text{"Zapfhahn \"3\" \\ für \x01\x1f 🍺"};
        case 5:
            return Text{bytes()};
        default:
            return Blob{bytes()};
    }
}

wire::Batch sample_batch(std::mt19937_64& random) {
    wire::Batch batch;
    batch.revision = "j0001";
    batch.first_seq = 5;
    for (Seq seq = 6; seq < 20; ++seq) {
        RawPour row{seq, {}};
        for (const auto* name : {"a", "b", "c", "volume_ml"}) {
            row.columns.push_back({name, random_value(random)});
        }
        batch.prev_hash = next_hash(batch.prev_hash, row);
        batch.rows.push_back(std::move(row));
    }
    batch.last_seq = 19;
    batch.hash = sha256("x");
    batch.absent = {{5, 5}};
    batch.boots = {{"b-1", 1, true, {{3, -120'000}}}, {"b-2", 9, false, {}}};
    batch.clock = {1'770'000'000'000, "b-2"};
    batch.released_through = 4;
    return batch;
}

}  // namespace

TEST_CASE("A batch comes back as it went, whatever SQLite held") {
    const auto seed = tapline::test::choose_seed();
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    for (int round = 0; round < 200; ++round) {
        const auto batch = sample_batch(random);
        const auto read = wire::decode_batch(wire::encode(batch));
        REQUIRE(read.rows == batch.rows);
        CHECK(read.absent == batch.absent);
        CHECK(read.boots == batch.boots);
        CHECK(read.clock == batch.clock);
        CHECK(read.hash == batch.hash);
        CHECK(read.prev_hash == batch.prev_hash);
        CHECK(read.released_through == 4);
    }
}

TEST_CASE("Numbers at the edges keep type and value") {
    for (const Value& value : std::vector<Value>{
             std::numeric_limits<std::int64_t>::max(),
             std::numeric_limits<std::int64_t>::min(),
             std::int64_t{1} << 53,
             3.0,
             -0.0,
             9.2233720368547758e18,
             std::numeric_limits<double>::infinity(),
             5e-324}) {
        const RawPour row{1, {{"v", value}}};
        const auto read = wire::decode_row(wire::encode_row(row));
        CHECK(read == row);
        CHECK(next_hash({}, read) == next_hash({}, row));
    }
}

TEST_CASE("What somebody added to a pour travels beside its columns, and outside of its hash") {
    RawPour row{7, {{"a", Text{"x"}}}};
    const auto plain = wire::encode_row(row);
    CHECK(plain == R"({"seq":7,"columns":{"a":"x"}})");
    const auto hash = next_hash({}, row);
    row.more = {{"Foam, in %", std::int64_t{3}}, {"a", Blob{"y"}}};
    CHECK(
        wire::encode_row(row) ==
        R"({"seq":7,"columns":{"a":"x"},"more":{"Foam, in %":3,"a":{"type":"blob","b64":"eQ=="}}})"
    );
    CHECK(wire::decode_row(wire::encode_row(row)) == row);
    CHECK(next_hash({}, row) == hash);
    CHECK_THROWS_AS(wire::decode_row(R"({"seq":7,"columns":{},"more":[]})"), Error);
    CHECK_THROWS_AS(wire::decode_row(R"({"seq":7,"columns":{},"more":{"":1}})"), Error);
}

TEST_CASE("A batch of ordinary pours is ended by the number of its rows") {
    const RawPour row{
        1'000'000,
        {{"card_uid", Text{"04:a2:5b:1c:7f:61:80"}},
         {"client_tx_id", Text{"8f5d25aa-1a5b-4838-a28b-c5a379ac0001"}},
         {"duration_ms", std::int64_t{8'400}},
         {"end_ts", Text{"2026-03-01T20:15:38.400Z"}},
         {"price_cents", std::int64_t{420}},
         {"price_per_ml_at_pour", 0.84},
         {"recorded_at", Text{"2026-03-01T20:15:38.512Z"}},
         {"short_id", Text{"A7K2P9"}},
         {"start_ts", Text{"2026-03-01T20:15:30.000Z"}},
         {"tail_volume_ml", std::int64_t{3}},
         {"tap_id", std::int64_t{1}},
         {"volume_ml", std::int64_t{503}}}};
    CHECK(wire::encode_row(row).size() * wire::max_batch_rows < wire::max_batch_bytes);
}

TEST_CASE("A cut body is malformed at every length") {
    std::mt19937_64 random(1);
    const auto text = wire::encode(sample_batch(random));
    for (std::size_t length = 0; length < text.size(); ++length) {
        CHECK_THROWS_AS(wire::decode_batch(std::string_view(text).substr(0, length)), Error);
    }
}

TEST_CASE("A body that breaks the rules is malformed, not a crash") {
    const auto* hash = "0000000000000000000000000000000000000000000000000000000000000000";
    const auto body = [&](const std::string& rows) {
        return std::string(R"({"revision":"j0001","first_seq":1,"last_seq":1,"prev_hash":")") +
               hash + R"(","hash":")" + hash + R"(","rows":)" + rows + "}";
    };
    CHECK(wire::decode_batch(body(R"([{"seq":1,"columns":{"a":1}}])")).rows.size() == 1);
    std::string many = "[";
    for (int i = 0; i < 501; ++i) {
        many += std::string(i == 0 ? "" : ",") + R"({"seq":1,"columns":{}})";
    }
    many += "]";
    for (const auto& rows :
         {std::string("5"),
          std::string("[5]"),
          std::string(R"([{"seq":"1","columns":{}}])"),
          std::string(R"([{"seq":1}])"),
          std::string(R"([{"seq":1,"columns":{"a":[1]}}])"),
          std::string(R"([{"seq":1,"columns":{"a":true}}])"),
          std::string(R"([{"seq":1,"columns":{"a":{"type":"text","b64":"*"}}}])"),
          std::string(R"([{"seq":1,"columns":{"a":{"type":"integer","text":"1e5"}}}])"),
          std::string(R"([{"seq":1,"columns":{"a":18446744073709551615}}])"),
          std::string(200'000, '['),
          many}) {
        CHECK_THROWS_AS(wire::decode_batch(body(rows)), Error);
    }
    CHECK_THROWS_AS(wire::decode_hello("[]"), Error);
    CHECK_THROWS_AS(wire::decode_hello(std::string(500'000, '[')), Error);
}

TEST_CASE("Unknown members are ignored and hello survives the trip") {
    wire::Hello hello;
    hello.journal_id = "b6c1";
    hello.revision = "j0001";
    hello.controller = "tap-7";
    hello.max_seq = 9;
    hello.acked_through = 4;
    hello.acked_hash = sha256("h");
    hello.clock = {5, "boot"};
    auto text = wire::encode(hello);
    text.insert(1, R"("future":{"deep":[1,2,{"x":null}]},)");
    const auto read = wire::decode_hello(text);
    CHECK(read.controller == "tap-7");
    CHECK(read.acked_hash == hello.acked_hash);
    CHECK(read.clock == hello.clock);
}

TEST_CASE("A hello tells a full card from one that wasn't measured") {
    wire::Hello hello;
    CHECK_FALSE(wire::decode_hello(wire::encode(hello)).free_bytes.has_value());
    hello.free_bytes = 0;
    CHECK(wire::decode_hello(wire::encode(hello)).free_bytes == 0);
}

TEST_CASE("What asks for an epoch and what grants one survive the trip, within limits") {
    wire::EpochRequest request;
    request.epoch = 3;
    request.last_common_seq = 7;
    request.hash[0] = 1;
    request.points.resize(wire::max_chain_points);
    request.points.back().seq = 9;
    request.max_seq = 12;
    request.depth = 5;
    request.fingerprint = "f";
    request.reason = "fork";
    request.clock.boot_id = "b";
    const auto read = wire::decode_epoch_request(wire::encode(request));
    CHECK(read.epoch == 3);
    CHECK(read.last_common_seq == 7);
    CHECK(read.hash == request.hash);
    CHECK(read.points == request.points);
    CHECK(read.max_seq == 12);
    CHECK(read.depth == 5);
    CHECK(read.fingerprint == "f");
    CHECK(read.reason == "fork");
    CHECK(read.clock == request.clock);
    request.points.emplace_back();
    CHECK_THROWS_AS(wire::decode_epoch_request(wire::encode(request)), Error);
    wire::EpochGrant grant;
    grant.epoch = 4;
    grant.cursor = 7;
    grant.hash[1] = 2;
    grant.prunable_through = 6;
    const auto granted = wire::decode_epoch_grant(wire::encode(grant));
    CHECK(granted.epoch == 4);
    CHECK(granted.cursor == 7);
    CHECK(granted.hash == grant.hash);
    CHECK(granted.prunable_through == 6);
    CHECK_THROWS_AS(wire::decode_epoch_grant("{}"), Error);
}

TEST_CASE("Replies, acks and problems survive the trip") {
    wire::HelloReply reply;
    reply.cursor = 12;
    reply.journal_minimum = "j0002";
    reply.released = {{3, 8, "settled"}};
    reply.directives = {true, "backup", 30, 7};
    const auto read_reply = wire::decode_hello_reply(wire::encode(reply));
    CHECK(read_reply.cursor == 12);
    CHECK(read_reply.journal_minimum == "j0002");
    CHECK(read_reply.released == reply.released);
    CHECK(read_reply.directives == reply.directives);

    wire::Ack ack;
    ack.acked_through = 12;
    ack.quarantined = {{3, "unknown_card", "card \xff"}};
    const auto read_ack = wire::decode_ack(wire::encode(ack));
    CHECK(read_ack.quarantined[0].code == "unknown_card");
    CHECK(read_ack.directives.heartbeat_s == 60);

    wire::Problem problem{
        409,
        "gap",
        "a gap",
        "detail",
        "resync",
        std::chrono::seconds(5),
        17,
        "t0006_compat",
        "j0002"};
    const auto read = wire::decode_problem(409, wire::encode(problem));
    CHECK(read.code == "gap");
    CHECK(read.retry_after == std::chrono::seconds(5));
    CHECK(read.expected_seq == 17);
    CHECK(read.central_revision == "t0006_compat");
    CHECK(read.journal_minimum == "j0002");
    CHECK(wire::decode_problem(502, "<html>").code == "not_tapline");
    CHECK(wire::decode_problem(502, "<html>").action == "retry");
}

TEST_CASE("Nesting is limited for objects as for lists, and not fooled by strings") {
    std::string deep;
    for (int i = 0; i < 9; ++i) {
        deep += R"({"a":)";
    }
    deep += "1";
    deep += std::string(9, '}');
    CHECK_THROWS_WITH(wire::decode_ack(deep), Catch::Contains("deeper"));
    CHECK(
        wire::decode_ack(R"({"acked_through":1,"x":"[[[[[[[[[[\"{{{{{{{{{{"})").acked_through == 1
    );
}

TEST_CASE("Wire: evidence about clocks and charges survives a round trip") {
    std::mt19937_64 random(1);
    auto batch = sample_batch(random);
    batch.boots[0].exchange = {-3'600'000, 4, 1'770'000'000'000};
    batch.boots[0].observed = {7, {{2, 3}, {5, 5}}, -5, 1'770'000'000'000};
    batch.acked_before = 8;
    batch.evidence = {{6, std::string(wire::max_evidence_bytes, '\0')}, {8, "\xff"}};
    const auto decoded = wire::decode_batch(wire::encode(batch));
    CHECK(decoded.boots == batch.boots);
    CHECK(decoded.acked_before == 8);
    CHECK(decoded.evidence == batch.evidence);

    wire::Ack ack;
    ack.evidence = batch.evidence;
    ack.released = {{1, 2, "settled", "\x80"}, {2, 3, "dismissed"}};
    CHECK(wire::decode_ack(wire::encode(ack)).evidence == ack.evidence);
    CHECK(wire::decode_ack(wire::encode(ack)).released == ack.released);
    wire::Hello hello;
    hello.acked_before = 9;
    CHECK(wire::decode_hello(wire::encode(hello)).acked_before == 9);
    wire::EpochRequest request;
    request.acked_before = 9;
    CHECK(wire::decode_epoch_request(wire::encode(request)).acked_before == 9);
}

TEST_CASE("Wire: unusable evidence is dropped and the message is still read") {
    std::mt19937_64 random(1);
    auto batch = sample_batch(random);
    batch.boots[0].exchange = {wire::max_clock_ms + 1, 4, 0};
    batch.evidence = {{6, std::string(wire::max_evidence_bytes + 1, 'x')}};
    const auto decoded = wire::decode_batch(wire::encode(batch));
    CHECK(decoded.evidence.empty());
    CHECK_FALSE(decoded.boots[0].exchange);
    CHECK(decoded.boots[0].observed.value().through_seq == 0);
    auto ack = wire::decode_ack(
        R"({"acked_through":9,"evidence":[7,[1,"?"],[2,5],[4,"YQ=="],[3,"YQ=="],[5,""]]})"
    );
    CHECK(ack.evidence == std::vector<wire::ChargeEvidence>{{4, "a"}});
    for (Seq seq = 5; seq < 600; ++seq) {
        ack.evidence.push_back({seq, "a"});
    }
    CHECK(wire::decode_ack(wire::encode(ack)).evidence.size() == wire::max_batch_rows);
}

TEST_CASE("Wire: a hello's roots and interval are optional and limited") {
    wire::Hello hello;
    CHECK_FALSE(wire::decode_hello(wire::encode(hello)).trust);
    hello.heartbeat_s = wire::max_heartbeat_s + 1;
    hello.trust = wire::TrustReport{{}, "b", "https://central.example"};
    hello.trust->roots.assign(wire::max_reported_roots, "a");
    const auto decoded = wire::decode_hello(wire::encode(hello));
    CHECK(decoded.trust == hello.trust);
    CHECK(decoded.heartbeat_s == wire::max_heartbeat_s);
    hello.trust->roots.emplace_back("a");
    CHECK_THROWS_AS(wire::decode_hello(wire::encode(hello)), Error);
}

TEST_CASE("Wire: a reply carries whole roots, and tells an empty quarantine from an unknown one") {
    wire::HelloReply reply;
    CHECK_FALSE(wire::decode_hello_reply(wire::encode(reply)).quarantine_waiting);
    reply.quarantine_waiting = 0;
    reply.trust = wire::TrustUpdate{std::string(4'000, 'r'), "", ""};
    const auto decoded = wire::decode_hello_reply(wire::encode(reply));
    CHECK(decoded.quarantine_waiting == reply.quarantine_waiting);
    CHECK(decoded.trust == reply.trust);
}

TEST_CASE("Wire: a new journal id is accepted only if it is a UUID") {
    wire::Problem problem;
    problem.new_journal = wire::NewJournal{"6f0c0f5e-6a53-8f5e-9d3a-0d8f6f3a1c11", 2};
    CHECK(wire::decode_problem(403, wire::encode(problem)).new_journal == problem.new_journal);
    problem.new_journal->journal_id = "6f0c0f5e";
    CHECK_FALSE(wire::decode_problem(403, wire::encode(problem)).new_journal);
}

TEST_CASE("A row's size is known without encoding it") {
    std::mt19937_64 random(1);
    for (int round = 0; round < 50; ++round) {
        for (RawPour& row : sample_batch(random).rows) {
            REQUIRE(wire::encoded_size(row) == wire::encode_row(row).size());
            row.more = {{"f\"ür", random_value(random)}, {"none", {}}, {"plain", Text{"ale"}}};
            REQUIRE(wire::encoded_size(row) == wire::encode_row(row).size());
        }
    }
}

namespace {

/// Mostly valid, but with repeated and unsorted names, odd values and too many columns.
std::string irregular_columns(std::mt19937_64& random) {
    static const std::vector<std::string> values{
        "7",
        "-7",
        "0.1",
        R"("a\n\u00fc")",
        "null",
        "true",
        "[]",
        "1e999",
        "9223372036854775808",
        R"({"type":"blob","b64":"AA=="})",
        R"({"columns":{"a":1}})",
        "[[[[1]]]]",
        "[[[[[1]]]]]"};
    static const std::vector<std::string> names{
        "", "c10", "c11", "columns", std::string(64, 'z'), std::string(65, 'z')};
    const bool wide = random() % 30 == 0;
    const auto odd = [&] { return !wide && random() % 12 == 0; };
    const std::uint64_t count = (wide ? wire::max_columns - 1 : 0) + random() % 4;
    std::string text;
    for (std::uint64_t i = 0; i < count; ++i) {
        const auto choice = static_cast<std::size_t>(random());
        const std::string name = odd() ? names[choice % names.size()] : fmt::format("c{}", 10 + i);
        text += fmt::format(
            R"({}"{}":{})",
            i == 0 ? "" : ",",
            name,
            values[choice / 8 % (odd() ? values.size() : 4)]
        );
    }
    return fmt::format("{{{}}}", text);
}

std::string irregular_rows(std::mt19937_64& random) {
    std::string text;
    for (auto left = random() % 4; left > 0; --left) {
        text += fmt::format(R"({{"seq":{},"columns":{})", left, irregular_columns(random));
        for (const char* name : {"more", "columns"}) {
            text += random() % 6 == 0 ? fmt::format(R"(,"{}":{})", name, irregular_columns(random))
                                      : "";
        }
        text += left > 1 ? "}," : "}";
    }
    return fmt::format("[{}]", text);
}

template <typename Read>
std::expected<std::vector<RawPour>, std::string> rows_or_error(Read read) {
    try {
        return read();
    } catch (const Error& error) {
        return std::unexpected(error.what());
    }
}

}  // namespace

TEST_CASE("Irregular rows of a batch give the same values and errors as a full JSON tree") {
    std::mt19937_64 random(1);
    std::string envelope = wire::encode(sample_batch(random));
    envelope.resize(envelope.find(R"(,"rows")"));
    int accepted = 0;
    for (int round = 0; round < 1'500; ++round) {
        std::string text = fmt::format(R"({},"rows":{})", envelope, irregular_rows(random));
        for (const char* name : {"rows", "unknown"}) {
            text +=
                random() % 4 == 0 ? fmt::format(R"(,"{}":{})", name, irregular_rows(random)) : "";
        }
        text += random() % 50 == 0 ? "" : "}";
        CAPTURE(text);
        const auto expected = rows_or_error([&] {
            const wire::Json tree = wire::parse_object(text);
            return wire::Reader(tree).list<RawPour>("rows", wire::max_batch_rows, wire::read_row);
        });
        REQUIRE(rows_or_error([&] { return wire::decode_batch(text).rows; }) == expected);
        accepted += expected ? 1 : 0;
    }
    CHECK(accepted > 500);
    CHECK(accepted < 1'400);
}
