#include "central/ingest/settle/shape_gate.hpp"

#include "central/db/compat/verdict.hpp"
#include "central/db/compat/words.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/statements.hpp"

namespace tapline::settle {

namespace {

void apply_verdict(const pg::Row& row, const std::vector<Part*>& parts) {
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
    Part& part = *parts[ordinal - 1];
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
            part.kept = compat::reason_to_keep(verdict, terms);
            break;
    }
}

}  // namespace

void judge_shapes(pg::Session& session, std::vector<Part>& parts) {
    pg::ArrayBuilder journals;
    pg::ArrayBuilder revisions;
    pg::ArrayBuilder epochs;
    std::vector<Part*> asked;
    for (auto& part : parts) {
        if (!part.refused && part.first < part.batch->rows.size()) {
            journals.plain(part.batch->batch.journal_id);
            revisions.text(part.batch->batch.revision);
            epochs.integer(part.batch->batch.epoch);
            asked.push_back(&part);
        }
    }
    if (asked.empty()) {
        return;
    }
    const std::int64_t version = wire::protocol_version;
    for (const auto row : session.exec(sql::find_shapes, journals, revisions, version, epochs)) {
        apply_verdict(row, asked);
    }
}

}  // namespace tapline::settle
