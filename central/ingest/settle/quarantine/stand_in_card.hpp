// A person may name the guest of a pour whose own card is unknown. That guest's only card then
// stands in for it.
#pragma once

#include <string>
#include <vector>

#include "central/ingest/settle/quarantine/quarantine.hpp"

namespace tapline::settle {

[[nodiscard]] bool lacks_card(const MoveResult& result);

/// Puts the guest's card into `instead` and returns nothing, if the guest has exactly one.
/// Otherwise it returns the cards to choose from, which need the rules' section `held cards`.
std::vector<std::string> choose_only_card(
    pg::Session& session, const std::string& guest_id, Override& instead
);

}  // namespace tapline::settle
