// An attempt's outcome in the agent's own files and in `status --json`.
#pragma once

#include <string>

#include "common/json_mapping.hpp"
#include "common/wire/user_revisions.hpp"

namespace tapline::wire {

inline void to_json(nlohmann::json& json, AttemptState state) {
    json = to_string(state);
}

inline void from_json(const nlohmann::json& json, AttemptState& state) {
    state = parse_attempt_state(json.get<std::string>()).value_or(AttemptState::waiting);
}

TAPLINE_JSON_WITH_DEFAULTS(AttemptOutcome, attempt, state, revision, code, message)

}  // namespace tapline::wire
