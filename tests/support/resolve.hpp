// Resolves a waiting pour as an operator who agrees to any preview.
#pragma once

#include "central/ingest/settle/quarantine/quarantine.hpp"

namespace tapline::test {

inline settle::MoveResult resolve_quarantined(
    pg::Session& session,
    std::int64_t id,
    const settle::Override& instead,
    const settle::OperatorWord& word
) {
    const auto agrees = [](const settle::Preview& /*preview*/) { return true; };
    return settle::resolve_if(session, id, instead, word, agrees).value().result;
}

}  // namespace tapline::test
