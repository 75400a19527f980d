// Records which device reports a journal in a hello. The device is refused if an operator chose
// another one, or if two are active at once.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

/// epoch_closed (the agent asks for an epoch) or two_alive (it waits); nullopt: it goes on, and a
/// grant of its epoch is taken. The caller's transaction holds the journal's row.
[[nodiscard]] std::optional<wire::Problem> check_side(
    pg::Session& session, const std::string& controller, const wire::Hello& hello
);

/// A controller that shows another one's journal: `devices forks` lists it.
void note_foreign(pg::Session& session, const std::string& controller, const wire::Hello& hello);

}  // namespace tapline::fleet
