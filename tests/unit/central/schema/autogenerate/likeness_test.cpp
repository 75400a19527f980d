// Which names --accept-proposals may take for a rename.
#include "central/schema/autogenerate/likeness.hpp"

#include <catch2/catch.hpp>

namespace tapline::draft {

TEST_CASE("Names are equivalent only if no word changes their meaning", "[draft]") {
    const auto [left, right, same] = GENERATE(table<std::string, std::string, bool>({
        {"lastName", "last_name", true},
        {"brewery", "breweries", true},
        {"id", "guest_id", true},
        {"barred", "is_barred", true},
        {"seen", "seen_at", true},
        {"id", "card_id", false},
        {"card_id", "card_name", false},
        {"active", "inactive", false},
        {"price", "price_cents", false},
        {"password", "password_hash", false},
        {"-1", "1", false},
        {"owner", "owner_id", false},
        {"line1", "line2", false},
        {"цена", "имя", false},
    }));
    CAPTURE(left, right);
    CHECK((compare_names(left, right, "guests") == NameLikeness::equivalent) == same);
    CHECK((compare_names(right, left, "guests") == NameLikeness::equivalent) == same);
}

}  // namespace tapline::draft
