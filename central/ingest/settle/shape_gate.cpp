#include "central/ingest/settle/shape_gate.hpp"

#include <expected>

#include "central/db/compat/verdict.hpp"
#include "central/db/compat/words.hpp"
#include "central/db/pg/decode.hpp"

namespace tapline::settle {

namespace {

void apply_verdict(const pg::Row& row, std::vector<Part>& parts) {
    std::size_t ordinal = 0;
    compat::Shape shape;
    compat::Terms terms;
    pg::decode_into(
        row,
        ordinal,
        shape.retired,
        shape.now,
        shape.rows,
        shape.minimum,
        shape.wire_spoken,
        terms.minimum,
        terms.minimum_agent,
        terms.newest,
        terms.window_min,
        terms.window_max,
        terms.window_agent
    );
    Part& part = parts[ordinal - 1];
    if (part.refused || part.first == part.batch->rows.size()) {
        return;
    }
    terms.revision = part.batch->batch.revision;
    const compat::Verdict verdict = compat::judge_batch(shape);
    switch (verdict) {
        case compat::Verdict::serve:
            break;
        case compat::Verdict::refuse_wire:
        case compat::Verdict::refuse_too_old:
        case compat::Verdict::refuse_too_new:
            part.refused = compat::refusal(verdict, terms);
            break;
        case compat::Verdict::keep_too_old:
        case compat::Verdict::keep_retired:
            part.kept = std::unexpected(compat::reason_to_keep(verdict, terms));
            break;
    }
}

}  // namespace

void judge_shapes(const pg::Result& shapes, std::vector<Part>& parts) {
    for (const auto row : shapes) {
        apply_verdict(row, parts);
    }
}

}  // namespace tapline::settle
