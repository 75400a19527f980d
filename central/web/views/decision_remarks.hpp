// What a person must know about a decision on a waiting pour, besides its charge. The page and the
// terminal use the same sentences.
#pragma once

#include <vector>

#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

[[nodiscard]] std::vector<Html> decision_remarks(
    const View& view, const settle::MoveResult& result, bool is_preview
);

}  // namespace tapline::page
