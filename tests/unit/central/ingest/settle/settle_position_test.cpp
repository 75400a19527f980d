#include <catch2/catch.hpp>

#include "central/ingest/settle/position.hpp"

namespace tapline::settle {

namespace {

RowHash hash_of(std::uint8_t byte) {
    RowHash hash{};
    hash[0] = byte;
    return hash;
}

/// Rows 3, 4, 7; the chain at a row is its seq.
Prepared rows_3_4_7() {
    Prepared prepared;
    prepared.controller = "tap-1";
    prepared.batch.first_seq = 2;
    prepared.batch.last_seq = 7;
    prepared.batch.prev_hash = hash_of(1);
    for (const Seq seq : {3, 4, 7}) {
        RawPour row;
        row.seq = seq;
        prepared.batch.rows.push_back(row);
        PreparedRow made;
        made.hash = hash_of(static_cast<std::uint8_t>(seq));
        prepared.rows.push_back(made);
    }
    return prepared;
}

wire::Outcome<std::size_t> at(Seq cursor, std::uint8_t hash) {
    Cursor known;
    known.controller = "tap-1";
    known.cursor = cursor;
    known.hash = hash_of(hash);
    return position(rows_3_4_7(), known);
}

std::string code(const wire::Outcome<std::size_t>& placed) {
    return placed ? std::string() : placed.error().code;
}

}  // namespace

TEST_CASE("a batch starts right after the cursor, or before it") {
    CHECK(at(1, 1).value() == 0);
    CHECK(at(2, 1).value() == 0);
    CHECK(at(3, 3).value() == 1);
    CHECK(at(4, 4).value() == 2);
    CHECK(at(6, 4).value() == 2);
    CHECK(at(7, 7).value() == 3);
}

TEST_CASE("a batch far behind the cursor is a resend") {
    CHECK(at(900, 99).value() == 3);
}

TEST_CASE("a batch beyond cursor + 1 is a gap") {
    REQUIRE(code(at(0, 0)) == "gap");
    CHECK(at(0, 0).error().expected_seq == 1);
}

TEST_CASE("another chain at the cursor is a fork") {
    CHECK(code(at(1, 9)) == "fork");
    CHECK(code(at(2, 9)) == "fork");
    CHECK(code(at(4, 3)) == "fork");
    CHECK(code(at(7, 9)) == "fork");
}

TEST_CASE("without a cursor, or with another controller's, nothing is taken") {
    CHECK(code(position(rows_3_4_7(), std::nullopt)) == "unknown_journal");
    Cursor foreign;
    foreign.controller = "tap-2";
    CHECK(code(position(rows_3_4_7(), foreign)) == "not_yours");
}

}  // namespace tapline::settle
