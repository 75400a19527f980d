// Which columns of a bar's own tables need a history.
#include "central/db/settling_rules/history_sources.hpp"

#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::bar {

namespace {

/// Takes the payer, keg and price of `facts`, its joins, and header lines.
std::string needed_histories(
    const std::string& payer,
    const std::string& keg,
    const std::string& price,
    const std::string& joins,
    const std::string& header = ""
) {
    const std::string body = fmt::format(
        "-- Rules: own\n{}\n-- tapline: facts\nSELECT i.ord, 1, 2, 3, 4, 5, 6, {}, 8, 9, 10, {}, "
        "12, 13, {}, 15\n"
        "FROM unnest($1, $2, $3, $4) WITH ORDINALITY AS i(id, card, tap, at, ord)\n"
        "LEFT JOIN cards c ON c.no = upper(i.card) LEFT JOIN taps t ON i.tap = t.no {}\n"
        "-- tapline: book\nSELECT 1\n-- tapline: charge\nSELECT 1\n",
        header,
        payer,
        keg,
        price,
        joins
    );
    const RulesFile file{"own", body};
    std::vector<std::string> found;
    for (const HistorySource& source : unread_histories(read_rules({&file, 1}).front())) {
        found.push_back(
            source.column.empty()
                ? source.subject + "?"
                : fmt::format("{}({},{})", source.table.name, source.key, source.column)
        );
    }
    return joined(found, " ");
}

}  // namespace

TEST_CASE("a history's column is found by following the joins of `facts`") {
    const std::string kegs = "LEFT JOIN kegs k ON k.id = t.keg ";
    CHECK(needed_histories("c.no", "NULL", "450", "").empty());
    CHECK(
        needed_histories("c.owner", "t.keg", "(t.price * 100)::bigint", "") ==
        "cards(no,owner) taps(no,keg) taps(no,price)"
    );
    CHECK(
        needed_histories(
            "g.id",
            "k.id",
            "round(b.price * 100)",
            kegs + "LEFT JOIN guests g ON g.id = c.owner LEFT JOIN beers b ON b.id = k.beer"
        ) == "cards(no,owner) taps(no,keg) beers(id,price)"
    );
    CHECK(
        needed_histories(
            "c.no", "k.id", "CASE WHEN extract(hour FROM i.at) = 18 THEN 1 ELSE k.price END", kegs
        ) == "taps(no,keg) kegs(id,price)"
    );
}

TEST_CASE("a value that one trigger can't record has no source, unless the rules need no history") {
    CHECK(needed_histories("c.no", "NULL", "t.price * c.discount", "") == "prices?");
    CHECK(needed_histories("c.no", "NULL", "price_of(t.no)", "") == "prices?");
    CHECK(needed_histories("c.no", "NULL", "price", "") == "prices?");
    CHECK(
        needed_histories("c.no", "NULL", "b.price", "LEFT JOIN beers b ON b.id = t.beer") ==
        "prices?"
    );
    const std::string dated = "LEFT JOIN tappings k ON k.tap = i.tap AND i.at <@ k.during";
    CHECK(needed_histories("c.no", "k.keg", "k.price", dated) == "kegs? prices?");
    CHECK(needed_histories("c.no", "k.keg", "k.price", dated, "-- Needs No History: kegs, prices")
              .empty());
}

}  // namespace tapline::bar
