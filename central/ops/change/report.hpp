// Renders a readable report of a change: people, steps, gates and outcome. It is derived from the
// recorded events, which remain the evidence. Pure.
#pragma once

#include <string>

#include "central/ops/plan/change.hpp"

namespace tapline::change {

/// "[x] plan - [>] rehearse - [ ] approve - …": x is done, > is next or under way, ! has failed.
/// cut: whoever ran it is gone.
[[nodiscard]] std::string way_text(
    const Change& change, const std::vector<Event>& events, bool cut = false
);

/// Markdown with the tables of GitHub's dialect. Whatever the record holds stays text: none of it
/// becomes markup. next: our own advice, in Markdown. taken_back_now: a rollback is under way.
[[nodiscard]] std::string report_markdown(
    const Change& change,
    const std::vector<Event>& events,
    bool cut = false,
    const std::string& next = {},
    bool taken_back_now = false
);

/// The same as one HTML file that loads nothing.
[[nodiscard]] std::string report_html(const std::string& title, const std::string& markdown);

}  // namespace tapline::change
