// Inserts the rows that a test pour needs into the bar's standard tables, at any revision.
#pragma once

#include "central/ingest/offline/rules_trial.hpp"

namespace tapline::setup {

/// Inserts a guest with a card and a tap with a keg. If the schema has visits and authorisations,
/// the guest is authorised at that tap. Required columns that tapline doesn't know get a
/// placeholder. The caller must roll its transaction back.
/// Throws Error{refused, "no_sample_rows"} if the tables reject a row.
[[nodiscard]] offline::TrialPour insert_sample_rows(pg::Session& session, std::int64_t volume_ml);

}  // namespace tapline::setup
