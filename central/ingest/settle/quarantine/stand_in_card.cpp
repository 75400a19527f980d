#include "central/ingest/settle/quarantine/stand_in_card.hpp"

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"

namespace tapline::settle {

bool lacks_card(const MoveResult& result) {
    return result.outcome == "waiting" &&
           (result.code == "unknown_card" || result.code == "card_missing");
}

std::vector<std::string> choose_only_card(
    pg::Session& session, const std::string& guest_id, Override& instead
) {
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    if (rules.held_cards.empty()) {
        return {};
    }
    auto cards = pg::decode_all<std::string>(bar::query(session, rules.held_cards.sql, guest_id));
    if (cards.size() != 1) {
        return cards;
    }
    instead.card_uid = cards.front();
    return {};
}

}  // namespace tapline::settle
