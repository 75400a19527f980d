// Decides from a batch's revision and controller whether it is settled, refused or kept whole.
// Private to central/ingest/settle.
#pragma once

#include <vector>

#include "central/ingest/settle/parts.hpp"

namespace tapline::settle {

/// From the result of sql::find_shapes, fills `refused` or `kept` of the parts that aren't
/// simply settled. A part that is behind the cursor already is left alone, it only gets its answer.
void judge_shapes(const pg::Result& shapes, std::vector<Part>& parts);

}  // namespace tapline::settle
